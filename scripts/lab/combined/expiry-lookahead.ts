// Finds early that an order cannot explain the expiry time in a later read. Updates keep a row's expiry time, so a
// delete at the wrong place would otherwise be noticed only many writes later.
// Invariant: an order is rejected only if the reference model would reject every continuation of it.

import { type Operation, type Rules, rowId, type State, type Step } from "./model.js";

interface Sighting {
  readonly expiresAtMs: number;
  /** Positions in the history: the last operation that read this time, and the last that may have set it. */
  readonly reader: number;
  readonly lastSetter: number;
}

export interface PartialOrder {
  readonly state: State;
  /** Number of operations that have started. */
  readonly started: number;
  /** Started operations that have not been ordered yet, sorted by end time. */
  readonly pending: readonly Operation[];
}

/** `operations` is sorted by start time. The result returns a later reader of one of the rows that must fail. */
export function impossibleExpiries(
  operations: readonly Operation[],
  rules: Rules,
): (order: PartialOrder, rowIds: readonly string[]) => Operation | undefined {
  const ttls = [...rules.defaultTtlMs.values(), ...(rules.ttlChanges ?? []).flatMap(({ ttlMs }) => ttlMs ?? [])];
  const minDefaultMs = Math.min(...ttls);
  const earliestMs = ({ expiresAtMs, ttlMs }: Step, { startMs }: Operation): number =>
    expiresAtMs === undefined ? startMs + (ttlMs ?? minDefaultMs) : (expiresAtMs ?? Number.POSITIVE_INFINITY);
  const maySet = (operation: Operation, id: string, atMs: number): boolean =>
    operation.steps.some((step) => earliestMs(step, operation) <= atMs + rules.skewMs && rowId(step) === id);
  const sightings = new Map<string, Map<number, Sighting>>();
  for (const [reader, { outcome, reads }] of operations.entries())
    for (const read of outcome === "unknown" ? [] : reads) {
      const expiresAtMs = read.afterSteps ? undefined : read.row?.expiresAtMs;
      if (expiresAtMs === undefined) continue;
      const id = rowId(read);
      const ofRow = sightings.get(id) ?? new Map<number, Sighting>();
      const lastSetter =
        ofRow.get(expiresAtMs)?.lastSetter ?? operations.findLastIndex((other) => maySet(other, id, expiresAtMs));
      sightings.set(id, ofRow.set(expiresAtMs, { expiresAtMs, reader, lastSetter }));
    }
  return ({ state, started, pending }, rowIds) => {
    for (const id of rowIds)
      for (const { expiresAtMs, reader, lastSetter } of sightings.get(id)?.values() ?? []) {
        if (reader < started || lastSetter >= started) continue;
        const { startMs = Number.NaN, endMs = Number.NaN } = state.get(id)?.expiry ?? {};
        const isKept = expiresAtMs >= startMs - rules.skewMs && expiresAtMs <= endMs + rules.skewMs;
        if (!isKept && !pending.some((other) => maySet(other, id, expiresAtMs))) return operations[reader];
      }
    return undefined;
  };
}
