// Writes ledger snapshots in parts, one snapshot at a time, and trims what they supersede.
// - Parts are consecutive. Another writer's append aborts the attempt, and readers skip incomplete snapshots.
// - The ledger is trimmed only after a complete snapshot, and keeps the last `ledgerKept` records before it.

import { createAppender } from "../../src/base/kernel/appender.js";
import type { Bytes } from "../../src/base/kernel/bytes.js";
import type { Effect, Effects, LogSubject, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import { snapshotPartsKept } from "../../src/control/ledger/capacity.js";
import { cutSnapshot } from "../../src/control/ledger/snapshot.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { leaderTuning } from "./tuning.js";

export interface SnapshotStep {
  readonly effects: Effects;
  /** Set when the attempt is over. */
  readonly written?: boolean;
}

export interface SnapshotWriter {
  readonly busy: boolean;
  /** Ledger sequence of the last snapshot that this writer stored whole. */
  readonly seq: number;
  write(view: ClusterView): Effects;
  on(message: WorldMessage): SnapshotStep | undefined;
  abandon(): Effects;
}

interface Writing {
  readonly seq: number;
  readonly parts: readonly Bytes[];
  readTicket: number;
  next: number;
  firstAt: number;
}

export function createSnapshotWriter(partition: number, tickets: Tickets): SnapshotWriter {
  const log: LogSubject = { stream: streams.snapshot(partition), subject: subjects.snapshot(partition) };
  const appender = createAppender(log, tickets, "snapshot/append");
  let writing: Writing | undefined;
  let storedSeq = 0;
  /** Stream sequences at which the last two snapshots begin. */
  let begins: number[] = [];

  function appendNext(current: Writing, expectedSeq: number): Effects {
    const part = current.parts[current.next];
    return part === undefined ? none : appender.submit(part, expectedSeq);
  }
  function over(written: boolean, effects: Effects = none): SnapshotStep {
    writing = undefined;
    return { effects, written };
  }
  function onStored(current: Writing, seq: number): SnapshotStep {
    if (current.next === 0) current.firstAt = seq;
    current.next++;
    if (current.next < current.parts.length) return { effects: appendNext(current, seq) };
    storedSeq = current.seq;
    begins = [...begins, current.firstAt].slice(-2);
    return over(true, trims(current.seq));
  }
  function trims(seq: number): Effects {
    const effects: Effect[] = [];
    if (seq > leaderTuning.ledgerKept)
      effects.push({ kind: "trimStream", stream: streams.ledger(partition), belowSeq: seq - leaderTuning.ledgerKept });
    const [older, newer] = begins;
    if (older !== undefined && newer !== undefined)
      effects.push({ kind: "trimStream", stream: log.stream, belowSeq: older });
    return effects;
  }

  return {
    get busy() {
      return writing !== undefined;
    },
    get seq() {
      return storedSeq;
    },
    write(view) {
      const readTicket = tickets.next();
      writing = { seq: view.seq, parts: cutSnapshot(view), readTicket, next: 0, firstAt: 0 };
      return [{ kind: "readLog", log, at: "last", seq: 0, ticket: readTicket }];
    },
    abandon() {
      writing = undefined;
      return appender.abandon();
    },
    on(message) {
      const current = writing;
      if (current === undefined) return undefined;
      if (message.kind === "logRead" && message.ticket === current.readTicket) {
        const { outcome } = message;
        if (outcome.kind === "gone" || outcome.kind === "unknown") return over(false);
        // The stream would drop the first parts, and the ledger would be trimmed without a readable snapshot.
        if (current.parts.length > snapshotPartsKept) return over(false);
        return { effects: appendNext(current, outcome.kind === "record" ? outcome.record.seq : 0) };
      }
      const progress = appender.on(message);
      if (progress === undefined) return undefined;
      if (progress.result === undefined) return { effects: progress.effects };
      return progress.result.kind === "stored" ? onStored(current, progress.result.seq) : over(false);
    },
  };
}
