// Aggregates the samples of all nodes into one value per series and time slot, in queries per second.
// - A sample counts once, regardless of duplicates and arrival order.
// - Slots close once, in order; samples that arrive afterwards are late.
// - A slot in which a fragment's nodes did not report is a gap, not a zero.
// - So is the total of a slot in which a node reported load only with a wrong clock.
// - Memory is bounded: open slots, message ids per node, and nodes.

import type { FragmentId, NodeId } from "../../base/names/subjects.js";
import type { Sample } from "./sample.js";

/** `fragment/group` */
export type SeriesKey = string;

export function seriesKey(fragment: FragmentId, group: string): SeriesKey {
  return `${fragment}/${group}`;
}

export function partsOfKey(key: SeriesKey): { readonly fragment: FragmentId; readonly group: string } {
  const cut = key.indexOf("/");
  return { fragment: Number(key.slice(0, cut)), group: key.slice(cut + 1) };
}

export interface Slot {
  readonly slot: number;
  /** Milliseconds of the slot covered by each node's samples. */
  readonly heardMs: ReadonlyMap<NodeId, number>;
  readonly counts: ReadonlyMap<SeriesKey, number>;
  /** Nodes whose samples arrived during the slot, but were dated too far from it. */
  readonly strayNodes?: ReadonlySet<NodeId>;
}

export type Taken =
  | { readonly kind: "counted" }
  /** The slot was already closed. Carries the updated slot so that gaps can be filled. */
  | { readonly kind: "late"; readonly slot: Slot }
  | { readonly kind: "duplicate" }
  /** Too far in the past or future to use. */
  | { readonly kind: "stray" };

export interface LoadAggregator {
  take(sample: Sample): Taken;
  /**
   * Returns the slots that have ended, in order and once each. Empty slots are omitted. `readMs` is the time up to which
   * the samples that have arrived were taken.
   */
  close(wallMs: number, readMs?: number): Slot[];
}

interface Draft {
  readonly slot: number;
  readonly heardMs: Map<NodeId, number>;
  readonly counts: Map<SeriesKey, number>;
  strayNodes?: Set<NodeId>;
}

/** Recent messages from one incarnation of a node. */
interface Sender {
  newest: number;
  readonly seen: Set<string>;
}

/** Number of closed slots that late samples can still update. */
const slotsKept = 4;
/** A sample more than this many slots ahead comes from a wrong clock. */
const slotsAhead = 3;
const namesKept = 1024;
const sendersKept = 1024;

/** `waitMs`: how long after its end a slot stays open for the samples to arrive. */
export function createLoadAggregator(slotMs: number, waitMs: number): LoadAggregator {
  const slots = new Map<number, Draft>();
  const senders = new Map<string, Sender>();
  let closedBefore = 0;
  let lastSlot = 0;

  function isKnown({ node, incarnation, interval, part }: Sample): boolean {
    const key = `${node} ${incarnation}`;
    let sender = senders.get(key);
    if (sender === undefined) {
      if (senders.size >= sendersKept) senders.delete(senders.keys().next().value ?? "");
      sender = { newest: interval, seen: new Set() };
      senders.set(key, sender);
    }
    const name = `${interval} ${part}`;
    if (sender.seen.has(name)) return true;
    sender.newest = Math.max(sender.newest, interval);
    sender.seen.add(name);
    if (sender.seen.size > namesKept) sender.seen.delete(sender.seen.values().next().value ?? "");
    return false;
  }

  function draftOf(slot: number): Draft {
    let draft = slots.get(slot);
    if (draft === undefined) {
      draft = { slot, heardMs: new Map(), counts: new Map() };
      slots.set(slot, draft);
    }
    return draft;
  }

  function noteStray(node: NodeId): void {
    const draft = draftOf(lastSlot);
    draft.strayNodes ??= new Set();
    if (draft.strayNodes.size < sendersKept) draft.strayNodes.add(node);
  }

  return {
    take(sample) {
      const slot = Math.floor((sample.interval * sample.intervalMs) / slotMs);
      if (lastSlot > 0 && (slot < closedBefore - slotsKept || slot > lastSlot + slotsAhead)) {
        if (sample.cells.length > 0) noteStray(sample.node);
        return { kind: "stray" };
      }
      if (isKnown(sample)) return { kind: "duplicate" };
      const draft = draftOf(slot);
      if (sample.part === 0) draft.heardMs.set(sample.node, (draft.heardMs.get(sample.node) ?? 0) + sample.spanMs);
      for (const { fragment, group, ops } of sample.cells) {
        const key = seriesKey(fragment, group);
        let count = draft.counts.get(key) ?? 0;
        for (const op of ops) count += op.count;
        draft.counts.set(key, count);
      }
      return slot < closedBefore ? { kind: "late", slot: draft } : { kind: "counted" };
    },
    close(wallMs, readMs = wallMs) {
      lastSlot = Math.floor(wallMs / slotMs);
      const over = Math.floor((Math.min(wallMs, readMs) - waitMs) / slotMs);
      if (over <= closedBefore) return [];
      const closed = [...slots.values()]
        .filter(({ slot }) => slot >= closedBefore && slot < over)
        .sort((a, b) => a.slot - b.slot);
      closedBefore = over;
      for (const slot of [...slots.keys()]) if (slot < closedBefore - slotsKept) slots.delete(slot);
      return closed;
    },
  };
}

/** Fraction of a slot that samples must cover for its value to count. */
const minCoverage = 0.5;

/** Total queries per second; NaN if no node covered enough of the slot, or a node's load is missing. */
export function totalIn({ heardMs, counts, strayNodes }: Slot, slotMs: number): number {
  for (const node of strayNodes ?? []) if (!heardMs.has(node)) return Number.NaN;
  const longest = Math.max(0, ...heardMs.values());
  let sum = 0;
  for (const count of counts.values()) sum += count;
  return longest < minCoverage * slotMs ? Number.NaN : (sum * 1000) / longest;
}

/** Queries per second of a series; NaN if none of the fragment's nodes covered enough of the slot. */
export function rateIn(slot: Slot, slotMs: number, key: SeriesKey, holders: Iterable<NodeId>): number {
  let heardMs = 0;
  for (const node of holders) heardMs = Math.max(heardMs, slot.heardMs.get(node) ?? 0);
  return heardMs < minCoverage * slotMs ? Number.NaN : ((slot.counts.get(key) ?? 0) * 1000) / heardMs;
}
