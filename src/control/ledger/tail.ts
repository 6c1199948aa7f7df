// Maintains the view of one control partition for a node, router or leader: loads the newest snapshot, then follows the
// ledger.
// - Records are applied in order, exactly once. At a gap, the tail waits for a later snapshot.
// - The view never regresses. If the ledger loses records, the leader continues from a snapshot with a higher sequence.
// - A record of another history is never applied. It counts as a gap.
// - Failed reads are retried indefinitely.

import { protocolVersion, tooOldMessage } from "../../base/config/versions.js";
import type { Effects, LogSubject, ReadOutcome, WorldMessage } from "../../base/kernel/effect.js";
import { none } from "../../base/kernel/effect.js";
import { invariant } from "../../base/kernel/invariant.js";
import { rejected } from "../../base/kernel/rejected.js";
import type { Tickets } from "../../base/kernel/tickets.js";
import { streams, subjects } from "../../base/names/subjects.js";
import type { LedgerEvent, LedgerRecord } from "./event.js";
import { emptyView, fold } from "./fold.js";
import { pointOf } from "./history.js";
import { decodeLedgerRecord, versionRaisedBy } from "./record.js";
import { decodeSnapshotPart, joinSnapshot, type SnapshotPart } from "./snapshot.js";
import type { ClusterView } from "./view.js";

export interface TailConfig {
  readonly partition: number;
  readonly tickets: Tickets;
  /** The owner tolerates a stall of several seconds, or calls `expect`. */
  readonly isRelaxed?: boolean;
}

export interface TailStep {
  readonly effects: Effects;
  /** The view was updated or replaced. */
  readonly advanced: boolean;
  /** The events applied in this step; empty if the view was replaced. */
  readonly events: readonly LedgerEvent[];
  /** The view was replaced by a snapshot, so any part of it may have changed. */
  readonly reloaded: boolean;
  /** The record that was applied in this step. */
  readonly record?: Uint8Array;
}

export interface Tail {
  readonly view: ClusterView;
  /** The initial search for a snapshot has finished. */
  readonly loaded: boolean;
  /** The first sequence after a gap in the ledger; 0 if no gap is known. */
  readonly gapBefore: number;
  /** False while a snapshot is being read or awaited. */
  readonly isFollowing: boolean;
  start(): Effects;
  /** Continues from the newest snapshot if that is ahead of the view. */
  reload(): Effects;
  /** Returns undefined for messages that belong to another component. */
  on(message: WorldMessage): TailStep | undefined;
  /** Reports that the ledger has reached `seq`. Replaces the consumer if the view then stays behind without progress. */
  expect(seq: number, nowMs: number): Effects;
  /** Applies a record that this member stored at `seq`, before the stream delivers it. */
  fold(seq: number, record: LedgerRecord): void;
  /** Continues from a view with a higher sequence. Only a leader may call this. */
  skipTo(later: ClusterView): Effects;
}

const retryMs = 200;
const holeRetryMs = 500;
const snapshotsTried = 64;
const stalledAfterMs = 350;
/** Leaves a new consumer time to report a gap at the end of the ledger. */
const replaceEveryMs = 10_000;

interface Reading {
  readonly kind: "reading";
  ticket: number;
  parts: SnapshotPart[];
  tries: number;
}
/** In `waiting`, a timer triggers the next read of the newest snapshot. */
type Phase = { readonly kind: "idle" } | Reading | { readonly kind: "following" } | { readonly kind: "waiting" };

export function createTail({ partition, tickets, isRelaxed }: TailConfig): Tail {
  const stream = streams.ledger(partition);
  const snapshots: LogSubject = { stream: streams.snapshot(partition), subject: subjects.snapshot(partition) };
  const timer = `tail/${partition}`;
  let view = emptyView(partition);
  let phase: Phase = { kind: "idle" };
  let loaded = false;
  let holeBefore = 0;
  let behind: { readonly viewSeq: number; readonly sinceMs: number } | undefined;
  let replacedAtMs = Number.NEGATIVE_INFINITY;

  function load(): Effects {
    const ticket = tickets.next();
    phase = { kind: "reading", ticket, parts: [], tries: 0 };
    return [{ kind: "readLog", log: snapshots, at: "last", seq: 0, ticket }];
  }
  function waitThenLoad(afterMs: number): TailStep {
    phase = { kind: "waiting" };
    return quiet([
      { kind: "unfollow", stream },
      { kind: "wake", name: timer, afterMs },
    ]);
  }
  function follow(found: ClusterView | undefined): TailStep {
    const newer = found !== undefined && found.seq > view.seq;
    if (newer) [view, holeBefore] = [found, 0];
    requireVersion(view.clusterVersion);
    phase = { kind: "following" };
    loaded = true;
    const effects: Effects = [{ kind: "follow", stream, fromSeq: view.seq + 1, ...(isRelaxed && { isRelaxed }) }];
    return { effects, advanced: newer, events: [], reloaded: newer };
  }
  function readAt(reading: Reading, seq: number): TailStep {
    reading.ticket = tickets.next();
    return quiet([{ kind: "readLog", log: snapshots, at: "exact", seq, ticket: reading.ticket }]);
  }
  function onSnapshotRead(reading: Reading, outcome: ReadOutcome): TailStep {
    switch (outcome.kind) {
      case "record":
        return onPart(reading, outcome.record.seq, outcome.record.bytes);
      case "none":
        return follow(undefined);
      case "gone":
        return waitThenLoad(retryMs);
      case "unknown":
        // A snapshot may still close the gap, so it must not count as lost records.
        holeBefore = 0;
        return waitThenLoad(retryMs);
    }
  }
  /** Snapshots are read backwards. The last record completes a snapshot unless its writer crashed. */
  function onPart(reading: Reading, seq: number, bytes: Uint8Array): TailStep {
    const decoded = decodeSnapshotPart(bytes);
    if (!decoded.ok) return skipUndecodable(reading, seq, decoded.fault.message);
    const part = decoded.value;
    if (!continues(reading.parts[0], part)) {
      // A part that does not continue this snapshot may be the last part of an earlier one.
      reading.parts = [];
      if (!continues(undefined, part)) return earlier(reading, seq);
    }
    reading.parts.unshift(part);
    if (part.index > 0) return seq > 1 ? readAt(reading, seq - 1) : follow(undefined);
    const joined = joinSnapshot(reading.parts);
    if (!joined.ok) return skipUndecodable(reading, seq, joined.fault.message);
    return joined.value.partition === partition ? follow(joined.value) : earlier(reading, seq);
  }
  function skipUndecodable(reading: Reading, seq: number, why: string): TailStep {
    const step = earlier(reading, seq);
    return { ...step, effects: [...step.effects, rejected("ledger snapshot", why)] };
  }
  function earlier(reading: Reading, seq: number): TailStep {
    reading.parts = [];
    reading.tries++;
    return seq > 1 && reading.tries < snapshotsTried ? readAt(reading, seq - 1) : follow(undefined);
  }
  function onRecord(seq: number, bytes: Uint8Array): TailStep {
    if (seq <= view.seq) return quiet(none);
    if (seq > view.seq + 1) {
      holeBefore = seq;
      return waitThenLoad(holeRetryMs);
    }
    holeBefore = 0;
    const decoded = decodeLedgerRecord(bytes);
    const record: LedgerRecord = decoded.ok ? decoded.value : { term: 0, member: "", nonce: "", events: [] };
    if (record.follows !== undefined && record.follows !== pointOf(view).history) {
      holeBefore = seq + 1;
      return waitThenLoad(holeRetryMs);
    }
    const counted = fold(view, seq, record);
    requireVersion(decoded.ok ? view.clusterVersion : versionRaisedBy(bytes));
    const effects: Effects = decoded.ok
      ? none
      : [{ kind: "log", level: "error", event: "ledgerRecordUnreadable", fields: { partition, seq } }];
    return {
      effects,
      advanced: true,
      events: counted ? record.events : [],
      reloaded: false,
      ...(decoded.ok && { record: bytes }),
    };
  }
  function onNews(message: Extract<WorldMessage, { kind: "followNews" }>): TailStep {
    switch (message.news) {
      case "regressed":
      case "recreated":
        return waitThenLoad(retryMs);
      case "idle":
        if (message.lastSeq <= view.seq) return quiet(none);
        // The consumer is at the end of the stream but records are missing, so they are unreadable or were trimmed.
        holeBefore = message.lastSeq + 1;
        return waitThenLoad(holeRetryMs);
      case "gone":
        return quiet(none);
    }
  }

  return {
    get view() {
      return view;
    },
    get loaded() {
      return loaded;
    },
    get gapBefore() {
      return holeBefore;
    },
    get isFollowing() {
      return phase.kind === "following";
    },
    start: load,
    reload: () => [{ kind: "unfollow", stream }, ...load()],
    expect(seq, nowMs) {
      if (seq <= view.seq || phase.kind !== "following") behind = undefined;
      else if (behind?.viewSeq !== view.seq) behind = { viewSeq: view.seq, sinceMs: nowMs };
      if (behind === undefined || nowMs - behind.sinceMs < stalledAfterMs || nowMs - replacedAtMs < replaceEveryMs)
        return none;
      replacedAtMs = nowMs;
      return [{ kind: "refilter", stream }];
    },
    fold(seq, record) {
      if (seq === view.seq + 1) fold(view, seq, record);
    },
    skipTo(later) {
      invariant(later.partition === partition && later.seq > view.seq, "a view never regresses");
      return follow(later).effects;
    },
    on(message) {
      if (message.kind === "followed" && message.stream === stream)
        return phase.kind === "following" ? onRecord(message.record.seq, message.record.bytes) : quiet(none);
      if (message.kind === "followNews" && message.stream === stream)
        return phase.kind === "following" ? onNews(message) : quiet(none);
      if (message.kind === "woke" && message.name === timer) return quiet(phase.kind === "waiting" ? load() : none);
      if (message.kind === "logRead" && phase.kind === "reading" && message.ticket === phase.ticket)
        return onSnapshotRead(phase, message.outcome);
      return undefined;
    },
  };
}

/** Stops the process, which would otherwise skip the records that it cannot decode and act on a wrong view. */
function requireVersion(clusterVersion: number): void {
  if (clusterVersion > protocolVersion) throw new Error(tooOldMessage("this process", protocolVersion, clusterVersion));
}

/** Whether `part` is the one before `next`, or the last of its snapshot when there is none yet. */
function continues(next: SnapshotPart | undefined, part: SnapshotPart): boolean {
  return next === undefined
    ? part.index === part.count - 1
    : part.seq === next.seq && part.count === next.count && part.index === next.index - 1;
}

function quiet(effects: Effects): TailStep {
  return { effects, advanced: false, events: [], reloaded: false };
}
