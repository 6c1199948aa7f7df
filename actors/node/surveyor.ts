// Answers the leader's surveys: at which keys the load of a fragment, or of a part of it, lies.
// - No result depends on it, so rows may change while they are read.
// - Rows are read in slices, each loaded in the background first. Surveys take turns.

import {
  decodeSurveyRequest,
  isSurveyRequest,
  maxSurveyKeys,
  type Survey,
  type SurveyRequest,
} from "../../src/api/protocol/survey.js";
import { limits } from "../../src/base/config/limits.js";
import { afterBytes, type Bytes, compareBytes, copyBytes } from "../../src/base/kernel/bytes.js";
import {
  type Effects,
  none,
  type ReplyTo,
  type Request,
  type StoreSpan,
  type Ticket,
} from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import { documentStart, positionOfRowKey, rowRange } from "../../src/data/fragment/layout.js";
import { isLockEntry } from "../../src/data/fragment/lock-entry.js";
import { rangeAround } from "../../src/data/fragment/range.js";
import { type Store, salvage, spanOf } from "../../src/data/fragment/store.js";
import type { PositionRange } from "../../src/data/table/table.js";
import { differsFrom, mixed, thinned } from "../../src/prediction/load/key-shares.js";
import { type KeyLoad, minSamples, type RatedKeys } from "../../src/prediction/load/keys.js";

const maxJobs = 64;
/** The keys of an earlier peak describe a future one better if it had this many times the present load. */
const peakRatio = 3;
/** Fewer sampled requests show no skew. */
const minCompared = 8;

type Replicas = ReadonlyMap<FragmentId, { readonly prefix: number }>;

interface Job {
  readonly from: ReplyTo;
  readonly prefix: number;
  readonly untilMs: number;
  readonly sampled: Survey | undefined;
  /** The ranges that remain. */
  readonly ranges: PositionRange[];
  /** Every `stride`-th of the rows so far. */
  keys: Bytes[];
  stride: number;
  rows: number;
}

export class Surveyor {
  private readonly queue: Job[] = [];
  private loading: Ticket | undefined;

  constructor(
    private readonly store: Store,
    private readonly tickets: Tickets,
    private readonly keyLoads: ReadonlyMap<FragmentId, KeyLoad>,
  ) {}

  /** Both handlers return undefined for messages that are not about surveys. */
  onRequest({ body, from }: Request, replicas: Replicas, nowMs: number): Effects | undefined {
    if (!isSurveyRequest(body)) return undefined;
    const request = decodeSurveyRequest(body);
    if (!request.ok) return [rejected("peer request", request.fault.message), ...reply(from, { fault: request.fault })];
    const { fragment, ranges, readsRows, minKeys, withinMs } = request.value;
    const prefix = replicas.get(fragment)?.prefix;
    if (prefix === undefined || this.queue.length >= maxJobs)
      return reply(from, { fault: fault("UNAVAILABLE", `fragment ${fragment} cannot be surveyed here now`) });
    const sampled = sampledKeys(this.keyLoads.get(fragment), request.value, nowMs);
    if (sampled !== undefined && sampled.keys.length >= Math.max(minKeys, minSamples) && !readsRows)
      return answer(from, sampled);
    const left = ranges.map(({ from: start, to }) => ({ from: start, to }));
    this.queue.push({ from, prefix, untilMs: nowMs + withinMs, sampled, ranges: left, keys: [], stride: 1, rows: 0 });
    return this.loading === undefined ? this.loadNext(nowMs) : none;
  }

  onPrefetched(ticket: Ticket, nowMs: number): Effects | undefined {
    if (this.loading !== ticket) return undefined;
    this.loading = undefined;
    const job = this.queue.shift();
    if (job !== undefined) this.queue.push(this.readSlice(job));
    return this.loadNext(nowMs);
  }

  private loadNext(nowMs: number): Effects {
    const [job] = this.queue;
    if (job === undefined) return none;
    const slice = sliceOf(job);
    if (slice !== undefined && nowMs < job.untilMs) {
      this.loading = this.tickets.next();
      return [{ kind: "prefetch", reads: [slice], background: true, ticket: this.loading }];
    }
    this.queue.shift();
    // After the timeout, the leader no longer waits.
    return [...(slice === undefined ? answer(job.from, surveyOf(job)) : none), ...this.loadNext(nowMs)];
  }

  private readSlice(job: Job): Job {
    const [slice, range] = [sliceOf(job), job.ranges.shift()];
    if (slice === undefined || range === undefined) return job;
    let [entries, bytes] = [0, 0];
    for (const { key, value } of salvage(this.store, slice)) {
      const position = positionOfRowKey(key);
      // A split between a row and its lock entries would separate them.
      if (!isLockEntry(value, documentStart) && job.rows++ % job.stride === 0) job.keys.push(copyBytes(position));
      bytes += value.length;
      if (++entries < slice.maxEntries && bytes < slice.maxBytes) continue;
      job.ranges.unshift({ from: afterBytes(position), to: range.to });
      break;
    }
    while (job.keys.length > 4 * maxSurveyKeys) {
      job.keys = job.keys.filter((_, at) => at % 2 === 0);
      job.stride *= 2;
    }
    return job;
  }
}

function sliceOf({ prefix, ranges: [range] }: Job): StoreSpan | undefined {
  return range && spanOf(rowRange(prefix, range), limits.sliceRows, limits.sliceBytes);
}

/** The latest requests in the ranges, or those of the fragment's peak. Undefined if there are too few of either. */
function sampledKeys(load: KeyLoad | undefined, request: SurveyRequest, nowMs: number): Survey | undefined {
  if (load === undefined) return undefined;
  const ranges = request.ranges.map(({ from, to }) => ({ from, to }));
  const within = ({ keys, perSecond }: RatedKeys): RatedKeys | undefined => {
    const own = keys.filter((key) => rangeAround(ranges, key) !== undefined).sort(compareBytes);
    return own.length < minCompared ? undefined : { keys: own, perSecond: (perSecond * own.length) / keys.length };
  };
  const lasting = load.lasting(nowMs);
  const latest = within(request.isPresent ? { keys: load.sample(), perSecond: Infinity } : lasting.latest);
  const peak = within(lasting.peak);
  if (latest !== undefined && (peak?.perSecond ?? 0) <= peakRatio * latest.perSecond)
    return { keys: latest.keys, source: "requests" };
  return peak && { keys: peak.keys, source: "peak" };
}

/** Rows are preferred to a sample that agrees with them, because they have no sampling error. */
function surveyOf({ sampled, keys, rows }: Job): Survey {
  return sampled !== undefined && differsFrom(sampled.keys, keys)
    ? { ...sampled, keys: mixed(sampled.keys, keys, maxSurveyKeys), rows }
    : { keys, source: "rows", rows };
}

function answer(to: ReplyTo, survey: Survey): Effects {
  return reply(to, { ...survey, keys: thinned(survey.keys, maxSurveyKeys) });
}

function reply(to: ReplyTo, body: object): Effects {
  return [{ kind: "reply", to, body }];
}
