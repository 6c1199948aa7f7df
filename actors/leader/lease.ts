// Watches, acquires, renews and releases the leader lease of one control partition.
// - A claim is a compare-and-set on the last record seen, so only one candidate wins.
// - The holder acts for the lease less a margin for clock drift, counted from before it sent the renewal. A candidate
//   waits the full lease from when it saw the renewal. Each uses its own monotonic clock, so they never act at once.
// - A renewal is a replicated, synced write, so the leader of an idle cluster skips every other one.
// - A candidate follows the lease stream, and polls it only while no renewals are delivered.
// - The wait is skipped only if the holder released the lease, is known to have exited, or is this process.

import type { Timing } from "../../src/base/config/limits.js";
import { createAppender } from "../../src/base/kernel/appender.js";
import type { Context } from "../../src/base/kernel/context.js";
import type {
  Effect,
  Effects,
  LogRecord,
  LogSubject,
  ReadOutcome,
  WorldMessage,
} from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import { decodeLeaseRecord, encodeLeaseRecord, type LeaseRecord } from "../../src/control/ledger/lease-record.js";
import type { LeaderConfig } from "./config.js";

export interface LeaseStep {
  readonly effects: Effects;
  readonly news?: "won" | "lost";
}

export interface LeaseWatch {
  /** False until the ledger is loaded, which a claim requires. */
  readonly ready: () => boolean;
  /** True if the ledger has never been written, in which case there is no unseen lease to wait for. */
  readonly isLedgerEmpty: () => boolean;
  /** Highest term known from the ledger. */
  readonly term: () => number;
  /** Whether this process is known to have exited. */
  readonly dead: (member: string, incarnation: string) => boolean;
  readonly isIdle: (nowMs: number) => boolean;
}

export interface Lease {
  readonly term: number;
  /** This member may act as leader now. */
  holds(nowMs: number): boolean;
  start(context: Context): Effects;
  on(message: WorldMessage, context: Context): LeaseStep | undefined;
  /** Polls the lease at once. */
  poll(): Effects;
  /** Steps down and leaves the election, releasing the lease if it is held. */
  release(): Effects;
  /** `release` has completed. */
  readonly isLeft: boolean;
}

interface Seen {
  readonly seq: number;
  readonly record: LeaseRecord | undefined;
  readonly sinceMs: number;
  readonly staggerMs: number;
}

type Mode =
  | { readonly kind: "watching" }
  | { readonly kind: "claiming"; readonly record: LeaseRecord; readonly sentMs: number }
  | { readonly kind: "holding"; record: LeaseRecord; seq: number; sentMs: number; endsMs: number }
  | { readonly kind: "releasing"; readonly record: LeaseRecord; sent: boolean }
  | { readonly kind: "left" };

export function createLease(config: LeaderConfig, tickets: Tickets, watch: LeaseWatch): Lease {
  const { member, incarnation = "", partition, timing } = config;
  const log: LogSubject = { stream: streams.lease, subject: subjects.lease(partition) };
  const appender = createAppender(log, tickets, "lease/append");
  let mode: Mode = { kind: "watching" };
  let seen: Seen | undefined;
  let pollTicket = 0;
  let nonce = "";
  let term = 0;
  let isFollowing = false;

  function poll(afterMs = timing.leaderRenewMs): Effects {
    pollTicket = tickets.next();
    return [
      { kind: "readLog", log, at: "last", seq: 0, ticket: pollTicket },
      { kind: "wake", name: "lease", afterMs },
    ];
  }
  function onPolled(outcome: ReadOutcome, context: Context): Effects {
    if (outcome.kind === "gone" || outcome.kind === "unknown") return none;
    return onSeen(outcome.kind === "record" ? outcome.record : undefined, timing.leaderRenewMs, context);
  }
  /** The next poll is due only if the next renewal is not delivered. */
  function onDelivered(subject: string, stored: LogRecord, context: Context): Effects {
    const isNew = mode.kind === "watching" && subject === log.subject && seen !== undefined && stored.seq > seen.seq;
    return isNew ? onSeen(stored, 2.5 * timing.leaderRenewMs, context) : none;
  }
  function onSeen(stored: LogRecord | undefined, pollAfterMs: number, context: Context): Effects {
    const seq = stored?.seq ?? 0;
    if (seen === undefined || seen.seq !== seq) {
      const decoded = stored && decodeLeaseRecord(stored.bytes);
      const record = decoded?.ok === true ? decoded.value : undefined;
      seen = { seq, record, sinceMs: context.nowMs, staggerMs: staggerOf(config, context) };
      if (decoded?.ok === false)
        return [rejected("lease record", decoded.fault.message), ...onSeen(stored, pollAfterMs, context)];
    }
    if (!watch.ready()) return none;
    const leftMs = dueMs(seen) - context.nowMs;
    if (leftMs <= 0) return claim(seen, context);
    return [{ kind: "wake", name: "lease", afterMs: Math.min(pollAfterMs, leftMs) }, ...follow(seq)];
  }
  function follow(seenSeq: number): Effects {
    if (isFollowing || seenSeq === 0) return none;
    isFollowing = true;
    return [{ kind: "follow", stream: log.stream, fromSeq: seenSeq + 1, subjects: [log.subject] }];
  }
  function unfollow(): Effects {
    if (!isFollowing) return none;
    isFollowing = false;
    return [{ kind: "unfollow", stream: log.stream }];
  }
  function dueMs({ record, sinceMs, staggerMs }: Seen): number {
    if (record === undefined) return sinceMs + staggerMs + (watch.isLedgerEmpty() ? 0 : timing.leaderLeaseMs);
    if (record.nonce === nonce) return sinceMs;
    const dead = record.incarnation !== "" && watch.dead(record.member, record.incarnation);
    if (record.released || dead) return sinceMs + staggerMs;
    return sinceMs + timing.leaderLeaseMs + staggerMs;
  }
  function claim(from: Seen, context: Context): Effects {
    const record: LeaseRecord = {
      term: Math.max(from.record?.term ?? 0, watch.term()) + 1,
      member,
      incarnation,
      nonce,
      renewals: 0,
      released: false,
    };
    mode = { kind: "claiming", record, sentMs: context.nowMs };
    return [{ kind: "unwake", name: "lease" }, ...appender.submit(encodeLeaseRecord(record), from.seq)];
  }
  function watchAgain(): Effects {
    mode = { kind: "watching" };
    seen = undefined;
    return [...appender.abandon(), { kind: "unwake", name: "lease/end" }, ...poll()];
  }
  function onStored(seq: number, context: Context): LeaseStep {
    switch (mode.kind) {
      case "claiming":
        return onWon(mode.record, mode.sentMs, seq, context);
      case "holding":
        // The renewal was acknowledged too late: the lease may already have been reported as lost.
        if (context.nowMs >= mode.endsMs) return { effects: watchAgain(), news: "lost" };
        mode.seq = seq;
        mode.endsMs = endOf(mode.sentMs, timing);
        return { effects: [endTimer(mode.endsMs, context)] };
      case "releasing":
        if (mode.sent) mode = { kind: "left" };
        else return { effects: giveBack(mode.record, seq) };
        return { effects: none };
      case "watching":
      case "left":
        return { effects: none };
    }
  }
  function onWon(record: LeaseRecord, sentMs: number, seq: number, context: Context): LeaseStep {
    const endsMs = endOf(sentMs, timing);
    if (context.nowMs >= endsMs) return { effects: watchAgain() };
    term = record.term;
    mode = { kind: "holding", record, seq, sentMs, endsMs };
    const renewMs = Math.max(0, sentMs + timing.leaderRenewMs - context.nowMs);
    const renewal: Effect = { kind: "wake", name: "lease", afterMs: renewMs };
    return { effects: [endTimer(endsMs, context), renewal, ...unfollow()], news: "won" };
  }
  function renew(held: Extract<Mode, { kind: "holding" }>, context: Context): Effects {
    const afterMs = timing.leaderRenewMs * (!appender.busy && watch.isIdle(context.nowMs) ? 2 : 1);
    const again: Effect = { kind: "wake", name: "lease", afterMs };
    if (appender.busy) return [again];
    held.record = { ...held.record, renewals: held.record.renewals + 1 };
    held.sentMs = context.nowMs;
    return [again, ...appender.submit(encodeLeaseRecord(held.record), held.seq)];
  }
  function giveBack(record: LeaseRecord, seq: number): Effects {
    mode = { kind: "releasing", record, sent: true };
    const last = { ...record, renewals: record.renewals + 1, released: true };
    return appender.submit(encodeLeaseRecord(last), seq);
  }
  function onLeaseTimer(context: Context): LeaseStep {
    if (mode.kind === "watching") return { effects: poll() };
    return { effects: mode.kind === "holding" ? renew(mode, context) : none };
  }
  function onEndTimer(context: Context): LeaseStep {
    if (mode.kind !== "holding") return { effects: none };
    if (context.nowMs < mode.endsMs) return { effects: [endTimer(mode.endsMs, context)] };
    return { effects: watchAgain(), news: "lost" };
  }

  return {
    get term() {
      return term;
    },
    holds: (nowMs) => mode.kind === "holding" && nowMs < mode.endsMs,
    start(context) {
      nonce = context.random.hex(8);
      return poll();
    },
    poll: () => (mode.kind === "watching" ? poll() : none),
    get isLeft() {
      return mode.kind === "left";
    },
    release() {
      if (mode.kind === "claiming" || mode.kind === "watching") {
        mode = { kind: "left" };
        return [...appender.abandon(), { kind: "unwake", name: "lease" }];
      }
      if (mode.kind !== "holding") return none;
      const { record, seq } = mode;
      const off: Effects = [
        { kind: "unwake", name: "lease" },
        { kind: "unwake", name: "lease/end" },
      ];
      if (!appender.busy) return [...off, ...giveBack(record, seq)];
      mode = { kind: "releasing", record, sent: false };
      return off;
    },
    on(message, context) {
      if (message.kind === "logRead" && message.ticket === pollTicket)
        return { effects: mode.kind === "watching" ? onPolled(message.outcome, context) : none };
      if (message.kind === "followed" && message.stream === log.stream)
        return { effects: onDelivered(message.subject, message.record, context) };
      if (message.kind === "woke" && message.name === "lease") return onLeaseTimer(context);
      if (message.kind === "woke" && message.name === "lease/end") return onEndTimer(context);
      const progress = appender.on(message);
      if (progress === undefined) return undefined;
      if (progress.result === undefined) return { effects: progress.effects };
      if (progress.result.kind === "stored") return onStored(progress.result.seq, context);
      if (mode.kind === "releasing" || mode.kind === "left") {
        mode = { kind: "left" };
        return { effects: none };
      }
      const held = mode.kind === "holding";
      return held ? { effects: watchAgain(), news: "lost" } : { effects: watchAgain() };
    },
  };
}

function endOf(sentMs: number, { leaderLeaseMs, leaseMarginMs }: Timing): number {
  return sentMs + leaderLeaseMs - leaseMarginMs;
}

function endTimer(endsMs: number, { nowMs }: Context): Effect {
  return { kind: "wake", name: "lease/end", afterMs: Math.max(0, endsMs - nowMs) };
}

/** A delay that avoids simultaneous claims and spreads the partitions' leaders over the members. */
function staggerOf({ member, partition, partitions, timing }: LeaderConfig, { random }: Context): number {
  const number = Number(/\d+$/.exec(member)?.[0] ?? 0);
  const home = number % partitions === partition;
  return (home ? 0 : timing.leaderRenewMs) + (random.next() * timing.leaderRenewMs) / 4;
}
