// Identifies the history of a ledger, so that a ledger that was replaced or rolled back is not mistaken for the original.
// Every election begins a history with a random id, which continues the previous one. A copy of a ledger needs an
// election before it can grow, so a history id and a sequence identify one view.

import * as z from "zod";

export const historyIdSchema = z.string().max(32);

export const historySchema = z.object({
  id: historyIdSchema,
  /** The last record of the previous history that this one includes. */
  after: z.int().min(0),
});
export type History = Readonly<z.output<typeof historySchema>>;

export const ledgerPointSchema = z.object({
  /** Identifies the cluster. */
  createdMs: z.number(),
  /** Empty below cluster version 4. */
  history: historyIdSchema,
  seq: z.int().min(0),
});
/** Identifies one view of a control partition. */
export type LedgerPoint = Readonly<z.output<typeof ledgerPointSchema>>;

/** The part of a view that says which views preceded it. */
export interface Ancestry {
  readonly createdMs: number;
  readonly seq: number;
  histories: readonly History[];
}

export const historiesKept = 256;

export function pointOf({ createdMs, histories, seq }: Ancestry): LedgerPoint {
  return { createdMs, history: histories.at(-1)?.id ?? "", seq };
}

/**
 * - `included`: the view is at the point or descends from it. This is assumed for a point older than all its histories.
 * - `ahead`: the view has not reached the point's sequence. Either it lags, or the ledger was rolled back.
 * - `forked`: the view will never include the point.
 * - `foreign`: the point belongs to another cluster.
 */
export type PointRelation = "included" | "ahead" | "forked" | "foreign";

export function relationOf(point: LedgerPoint, { createdMs, histories, seq }: Ancestry): PointRelation {
  if (createdMs === 0) return "ahead";
  if (point.createdMs !== createdMs) return "foreign";
  const at = histories.findLastIndex(({ id }) => id === point.history);
  const next = histories[at + 1];
  if (at >= 0 || point.history === "") {
    if (next !== undefined) return point.seq <= next.after ? "included" : "forked";
    return point.seq <= seq ? "included" : "ahead";
  }
  if (point.seq > seq) return "ahead";
  return histories.length >= historiesKept && point.seq <= (next?.after ?? 0) ? "included" : "forked";
}

export function beginHistory(view: Ancestry, id: string | undefined, after = view.seq - 1): void {
  if (id !== undefined) view.histories = [...view.histories, { id, after }].slice(-historiesKept);
}

/**
 * Distinguishes a table from every other of its control partition, in any cluster and after any rollback. It never
 * changes. For tables created below cluster version 4, it does not cover rollbacks.
 */
export function tableIdentity(
  { createdMs }: Pick<Ancestry, "createdMs">,
  table: { readonly id: number; readonly history?: string | undefined },
): string {
  return `${table.history ?? createdMs}.${table.id}`;
}
