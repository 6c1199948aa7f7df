// Sequential model of one row. Also partitions a history into register operations per key, which are checked separately
// because linearizability is local.
// - A write whose unique values were read took effect, whatever reply its client received.
// - A write has one version; the same fields under two versions mean that a retry was applied twice.

import { type Entry, type Fields, isRefusal, type Key, type Row, type Step } from "./history.js";

export type RegisterOp = {
  readonly id: number;
  readonly client: number;
  readonly invokeNs: number;
  /** Infinity if the outcome is unknown. */
  readonly returnNs: number;
  /** The operation may never have taken effect. */
  readonly optional: boolean;
} & (
  | { readonly kind: "read"; readonly row: Row | undefined }
  | { readonly kind: "write"; readonly step: Step; readonly version: number | undefined }
  /** Rejected because of the row's state at that moment. */
  | { readonly kind: "refusal"; readonly step: Step; readonly code: string }
);

/** The row's state between operations. `version` is undefined after a write with an unknown version. */
export interface RegisterState {
  readonly fields: Fields | undefined;
  readonly version: number | undefined;
  /** The highest version known so far. */
  readonly floor: number;
}

export const emptyRegister: RegisterState = { fields: undefined, version: 0, floor: 0 };

/** The state after `op`, or undefined when `op` cannot follow `state`. */
export function stepRegister(state: RegisterState, op: RegisterOp): RegisterState | undefined {
  switch (op.kind) {
    case "read":
      return afterRead(state, op.row);
    case "refusal":
      return refusalFits(state, op.step, op.code) ? state : undefined;
    case "write":
      return afterWrite(state, op.step, op.version);
  }
}

function afterRead(state: RegisterState, row: Row | undefined): RegisterState | undefined {
  if (row === undefined) return state.fields === undefined ? state : undefined;
  if (state.fields === undefined || !sameFields(state.fields, row.fields)) return undefined;
  if (state.version === row.version) return state;
  if (state.version !== undefined || row.version <= state.floor) return undefined;
  return { fields: state.fields, version: row.version, floor: row.version };
}

function refusalFits(state: RegisterState, step: Step, code: string): boolean {
  switch (code) {
    case "EXISTS":
      return step.act === "insert" && state.fields !== undefined;
    case "NOT_FOUND":
      return state.fields === undefined;
    case "CONFLICT":
      return step.ifVersion !== undefined && !hasVersion(state, step.ifVersion);
    default:
      return false;
  }
}

function afterWrite(state: RegisterState, step: Step, version: number | undefined): RegisterState | undefined {
  if (version !== undefined && version <= state.floor) return undefined;
  if (step.ifVersion !== undefined && !mayHaveVersion(state, step.ifVersion)) return undefined;
  const { fields } = state;
  if (step.act === "insert" && fields !== undefined) return undefined;
  if (step.act === "update" && fields === undefined) return undefined;
  const after = step.act === "delete" ? undefined : step.act === "update" ? { ...fields, ...step.fields } : step.fields;
  return { fields: after, version, floor: version ?? state.floor };
}

/** True when the row surely has `version` (0 = there is no row). */
function hasVersion(state: RegisterState, version: number): boolean {
  if (version === 0) return state.fields === undefined;
  return state.fields !== undefined && state.version === version;
}

/** True if the row may have `version`. An unknown version can be anything above the floor. */
function mayHaveVersion(state: RegisterState, version: number): boolean {
  if (hasVersion(state, version)) return true;
  return version !== 0 && state.fields !== undefined && state.version === undefined && version > state.floor;
}

function sameFields(a: Fields, b: Fields): boolean {
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name]);
}

export function registerText(state: RegisterState): string {
  const fields = state.fields === undefined ? "-" : JSON.stringify(state.fields);
  return `${fields}|${state.version ?? "?"}|${state.floor}`;
}

export type Seen = ReadonlyMap<string, number>;

/** The writes that the reads of a history observed. */
export interface Observations {
  /** Maps each observed value's token to the earliest return of a read that saw it. The write precedes that time. */
  readonly seen: Seen;
  /** Number of distinct (key, version) pairs observed. */
  readonly rows: number;
  readonly violations: readonly string[];
}

/** Identifies a value written to one field of one row. */
export function token(key: Key, field: string, text: string): string {
  return `${key}\n${field}\n${text}`;
}

function rowsRead(entry: Entry): (readonly [Key, Row])[] {
  const { input, output } = entry;
  if (output.op === "scan") return output.rows.map((row) => [row.key, row] as const);
  if (output.op !== "rows") return [];
  const keys = input.op === "get" ? [input.key] : input.op === "getMany" ? input.keys : [];
  const found: (readonly [Key, Row])[] = [];
  output.rows.forEach((row, at) => {
    const key = keys[at];
    if (row !== undefined && key !== undefined) found.push([key, row]);
  });
  return found;
}

/** Collects observed values. Reports values never written, and contents and versions that are not one to one. */
export function observationsOf(history: readonly Entry[]): Observations {
  const written = new Set<string>();
  for (const { input } of history) {
    if (input.op !== "write") continue;
    for (const { key, fields } of input.steps)
      for (const [field, text] of Object.entries(fields)) written.add(token(key, field, text));
  }
  const seen = new Map<string, number>();
  const contents = new Map<string, string>();
  const versions = new Map<string, number>();
  const violations: string[] = [];
  for (const entry of history) {
    for (const [key, row] of rowsRead(entry)) {
      for (const [field, text] of Object.entries(row.fields)) {
        const name = token(key, field, text);
        seen.set(name, Math.min(entry.returnNs, seen.get(name) ?? Number.POSITIVE_INFINITY));
        if (!written.has(name))
          violations.push(`op ${entry.id} read ${key}.${field} = ${text}, which was never written`);
      }
      const content = contentText(row.fields);
      const before = contents.get(`${key}\n${row.version}`);
      if (before === undefined) contents.set(`${key}\n${row.version}`, content);
      else if (before !== content)
        violations.push(`op ${entry.id} read ${key} at version ${row.version} as ${content}, before it was ${before}`);
      const version = versions.get(`${key}\n${content}`);
      if (version === undefined) versions.set(`${key}\n${content}`, row.version);
      else if (version !== row.version)
        violations.push(
          `${key} ${content} was seen at versions ${version} and ${row.version} (op ${entry.id}): one write was applied twice`,
        );
    }
  }
  return { seen, rows: contents.size, violations };
}

function contentText(fields: Fields): string {
  return JSON.stringify(Object.entries(fields).sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** The earliest return time of a read that saw the step's write, or Infinity if none did (always for a delete). */
export function seenBy(step: Step, seen: Seen): number {
  return Object.entries(step.fields).reduce(
    (first, [field, text]) => Math.min(first, seen.get(token(step.key, field, text)) ?? first),
    Number.POSITIVE_INFINITY,
  );
}

/** The strong operations of the history, by key. */
export function registerOps(history: readonly Entry[], seen: Seen, lateTries = false): Map<Key, RegisterOp[]> {
  const { seen: seenStrongly } = observationsOf(
    history.filter(({ input }) => input.op === "write" || ("level" in input && input.level === "strong")),
  );
  const byKey = new Map<Key, RegisterOp[]>();
  const add = (key: Key, op: RegisterOp): void => {
    const list = byKey.get(key);
    if (list === undefined) byKey.set(key, [op]);
    else list.push(op);
  };
  for (const entry of history) {
    const { input, output, ending } = entry;
    const when = { id: entry.id, client: entry.client, invokeNs: entry.invokeNs, returnNs: entry.returnNs };
    if (input.op === "write") {
      addWrite(entry, input.steps, when, { seen, seenStrongly, history }, lateTries, add);
    } else if (ending === "ok" && output.op === "rows" && (input.op === "get" || input.op === "getMany")) {
      if (input.level !== "strong") continue;
      const keys = input.op === "get" ? [input.key] : input.keys;
      keys.forEach((key, at) => {
        add(key, { ...when, optional: false, kind: "read", row: output.rows[at] });
      });
    }
  }
  return byKey;
}

function addWrite(
  entry: Entry,
  steps: readonly Step[],
  when: { id: number; client: number; invokeNs: number; returnNs: number },
  {
    seen,
    seenStrongly,
    history,
  }: { readonly seen: Seen; readonly seenStrongly: Seen; readonly history: readonly Entry[] },
  lateTries: boolean,
  add: (key: Key, op: RegisterOp) => void,
): void {
  const { output, ending } = entry;
  if (ending === "ok") {
    steps.forEach((step, at) => {
      const version = output.op === "versions" ? output.versions[at] : undefined;
      add(step.key, { ...when, optional: false, kind: "write", step, version });
    });
    return;
  }
  if (ending === "fail" && steps.length === 1 && output.op === "fault" && isRefusal(output.code))
    for (const step of steps) add(step.key, { ...when, optional: false, kind: "refusal", step, code: output.code });
  if (ending === "fail" && !lateTries) return;
  // Batches are atomic: once one step is observed, all steps have taken effect.
  const firstIn = (reads: Seen): number => Math.min(...steps.map((step) => seenBy(step, reads)));
  const [seenNs, strongNs] = [firstIn(seen), firstIn(seenStrongly)];
  for (const step of steps) {
    const returnNs = seenNs < strongNs ? Math.min(strongNs, visibleBy(history, step.key, seenNs)) : strongNs;
    add(step.key, { ...when, returnNs, optional: !Number.isFinite(seenNs), kind: "write", step, version: undefined });
  }
}

/**
 * A follower may show a write before its primary has learned that it is stored. Strong reads must show it once a later
 * write is acknowledged, and in the key's last read.
 */
function visibleBy(history: readonly Entry[], key: Key, seenNs: number): number {
  let [writtenNs, lastReadNs] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY];
  for (const { input, ending, invokeNs, returnNs } of history) {
    if (ending !== "ok" || invokeNs <= seenNs) continue;
    const reads = input.op === "get" ? [input.key] : input.op === "getMany" ? input.keys : [];
    if (input.op === "write" && input.steps.some((step) => step.key === key)) writtenNs = Math.min(writtenNs, returnNs);
    else if (reads.includes(key) && "level" in input && input.level === "strong")
      lastReadNs = Math.max(lastReadNs, invokeNs - 1);
  }
  return lastReadNs < seenNs ? writtenNs : Math.min(writtenNs, lastReadNs);
}
