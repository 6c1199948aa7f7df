// Executes the effects of a host's actors in production, using NATS, the store, timers and threads.
// - Every effect kind has exactly one handler.
// - Results return as messages, never synchronously from `perform`.
// - Messages are processed in short time slices, so that I/O and timers are not starved.
// - Heartbeats overtake other messages. Log records get up to `logTurnMs` of each time slice; the rest stay queued.
// - Timers and I/O run between long steps, also those of hosts that share a thread. Heartbeats get their own time slice,
//   because nothing is sent before it ends.

// Loads the native string decoder, which `src/base/kernel/msgpack.ts` then uses.
import "msgpackr";
import type { ActorId, Prefetched, Request, WorldMessage } from "../../src/base/kernel/effect.js";
import type { fault } from "../../src/base/kernel/fault.js";
import { Kernel, type Outward, type World } from "../../src/base/kernel/kernel.js";
import type { Random } from "../../src/base/kernel/random.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import { isLogStream } from "../../src/base/names/subjects.js";
import type { Log } from "../platform/log.js";
import type { NodeStore } from "../store/store.js";
import { isClientSubject } from "./client-subjects.js";
import type { FileTransfers } from "./files/transfers.js";
import { type Inbox, openInbox } from "./inbox.js";
import { withLeaderChanges } from "./leader-changes.js";
import { createLogStreams, type LogStreams, type LogTimeouts } from "./log.js";
import { LogBacklog } from "./log-backlog.js";
import { createRequests, damagedRequest, type Requests } from "./requests.js";
import { type RuntimeCounts, zeroCounts } from "./resource-gauge.js";
import { isCopySubject, StoredCopies } from "./stored-copies.js";
import { ensureStream, restorableStream, type StreamsOptions } from "./streams.js";
import { Tails } from "./tails.js";
import { createTimers, type Timers } from "./timers.js";
import type { Arrivals } from "./tracing/arrivals.js";
import type { Denied, Transport } from "./transport.js";
import { surveyVersions } from "./versions.js";
import { type Compute, type ComputeOutcome, createCompute } from "./workers/pool.js";

export interface WorldSpec {
  /** Unique in the cluster, also over restarts of the host. */
  readonly hostName: string;
  readonly consumerMetadata?: Readonly<Record<string, string>> | undefined;
  readonly connection: Transport;
  /** A router's separate connection for the requests of clients. */
  readonly clients?: Transport | undefined;
  /** Absent on hosts without a store. */
  readonly store: NodeStore | undefined;
  /** Absent unless the store can move files. */
  readonly transfers?: FileTransfers | undefined;
  readonly streams: StreamsOptions;
  readonly times: LogTimeouts;
  readonly random: Random;
  readonly log: Log;
  /** Creates spans for requests; absent if tracing is off. */
  readonly arrivals?: Arrivals | undefined;
  /** Receives the duration of each time slice. */
  onTurn(ms: number): void;
  /** Called when a top-level actor throws an exception. */
  onCrash(actor: ActorId, error: unknown): void;
}

export interface HostWorld {
  readonly kernel: Kernel;
  readonly inbox: Inbox;
  readonly requests: Requests;
  readonly tails: Tails;
  readonly counts: RuntimeCounts;
  /** Stops processing and sending immediately. The connection and the store stay open. */
  close(): Promise<void>;
}

type Performers = { readonly [K in Outward["kind"]]: (actor: ActorId, effect: Extract<Outward, { kind: K }>) => void };

interface Parts {
  readonly spec: WorldSpec;
  readonly inbox: Inbox;
  readonly streams: LogStreams;
  readonly tails: Tails;
  readonly requests: Requests;
  readonly timers: Timers;
  readonly compute: Compute;
  readonly counts: RuntimeCounts;
  answer(actor: ActorId, message: WorldMessage | Prefetched, urgent?: boolean): void;
  /** Called when an append finds that its stream does not exist. */
  lost(stream: string): void;
}

/** The clock is checked after each message, because a few long ones in a row would delay the heartbeats. */
export const turnMs = 4;
const logTurnMs = 40;
/** After this much work, timers and I/O come before any other. */
export const longTurnMs = 50;
/** Queue length above which tailed streams get backpressure. */
const pressedMessages = 4096;
const restoreEveryMs = 1000;
/** Every node eventually needs a worker thread to compare replicas; it is started once start-up is over. */
const warmAfterMs = 10_000;

export function createWorld(spec: WorldSpec): HostWorld {
  const { connection, store, random, log } = spec;
  let closed = false;
  let due = false;
  let dueSinceMs = 0;
  let urgentMessages = 0;
  /** The log's part of the last time slice was put off. */
  let isLogNext = false;
  const counts = zeroCounts();
  const backlog = new LogBacklog();

  function turn(): void {
    if (closed) return;
    const startMs = performance.now();
    const isRouter = kernel.has("router");
    if (!isRouter && urgentMessages === 0 && startMs - dueSinceMs >= longTurnMs) {
      dueSinceMs = Number.POSITIVE_INFINITY;
      return void setImmediate(turn);
    }
    counts.turns++;
    const urgent = urgentMessages;
    urgentMessages = 0;
    let left = 1;
    try {
      // A router paces its own work. Requests left in its mailbox would bypass admission control and delay replies.
      if (isRouter) left = kernel.run(kernel.load().waiting);
      left = urgent > 0 && !isRouter ? kernel.run(urgent) : runSlice(left, startMs);
    } catch (error) {
      // Actor errors never reach this point: the kernel itself has failed, and the host must restart.
      return spec.onCrash("kernel", error);
    }
    spec.onTurn(performance.now() - startMs);
    due = false;
    if (left > 0 || !backlog.isEmpty) scheduled();
  }
  /** Returns the number of messages still queued. */
  function runSlice(queued: number, startMs: number): number {
    let left = queued;
    while (!isLogNext && left > 0 && performance.now() < startMs + turnMs) left = kernel.run(1);
    isLogNext = !isLogNext && !backlog.isEmpty && performance.now() >= startMs + longTurnMs;
    return backlog.isEmpty || isLogNext ? left : applyLog(left);
  }
  function applyLog(queued: number): number {
    const endMs = performance.now() + logTurnMs;
    let left = queued;
    for (let next = backlog.take(); next !== undefined; next = performance.now() < endMs ? backlog.take() : undefined) {
      kernel.deliver(next.actor, next.message);
      left = kernel.run(2);
    }
    return left;
  }
  function scheduled(): void {
    if (due) return;
    due = true;
    dueSinceMs = performance.now();
    setImmediate(turn);
  }
  /** Delivers the result of a NATS, store, timer or worker thread operation to an actor. */
  const answer = connection.boundary.around(
    "an I/O result",
    (actor: ActorId, message: WorldMessage | Prefetched, urgent?: boolean) => {
      if (closed) return;
      if (urgent !== true || message.kind === "prefetched") return kernel.deliver(actor, message);
      urgentMessages++;
      kernel.deliverUrgent(actor, message);
    },
  );

  const inbox = openInbox(connection, { isInternal: true });
  const logs = createLogStreams(inbox, spec.times, {
    copies: new StoredCopies(connection),
    onDamaged: ({ stream }) => kernel.log("log", rejected("log record", `it was damaged on its way to ${stream}`)),
  });
  const streams = withLeaderChanges(logs, connection);
  const timers = createTimers((actor, name, urgent) => answer(actor, { kind: "woke", name }, urgent));
  const compute = createCompute();
  if (store !== undefined) compute.warmAfter(warmAfterMs);
  const requests = createRequests({
    connection,
    clients: spec.clients,
    inbox,
    request: (actor, request) => take(actor, request),
    onUndecodable: (actor, why) =>
      kernel.log(actor, rejected("request body", why === damagedRequest ? "wrong checksum" : why.code)),
    arrivals: spec.arrivals,
  });
  const names = random.fork("consumer names");
  const tails = new Tails({
    connection,
    inbox,
    hostName: spec.hostName,
    consumerMetadata: spec.consumerMetadata,
    deliver(actor, message) {
      compute.noteActivity();
      if (!("stream" in message && isLogStream(message.stream))) return answer(actor, message);
      backlog.add(actor, message);
      scheduled();
    },
    pressed: (stream) =>
      kernel.load().waiting > pressedMessages || (isLogStream(stream) && (backlog.isFull || isDiskBehind())),
    restore: (stream) => restore(inbox, stream, spec),
    freshName: () => names.hex(8),
  });
  const restoredAtMs = new Map<string, number>();
  function lost(stream: string): void {
    if (performance.now() - (restoredAtMs.get(stream) ?? Number.NEGATIVE_INFINITY) < restoreEveryMs) return;
    restoredAtMs.set(stream, performance.now());
    void restore(inbox, stream, spec);
  }
  const parts: Parts = { spec, inbox, streams, tails, requests, timers, compute, counts, answer, lost };
  const performers = performersOf(parts);

  function isDiskBehind(): boolean {
    const isBehind = store?.needsBackpressure() ?? false;
    counts.isDiskBehind ||= isBehind;
    return isBehind;
  }

  function take(actor: ActorId, request: Request): void {
    if (closed) return;
    counts.isDiskBehind ||= store?.needsBackpressure() === true;
    compute.noteActivity();
    kernel.request(actor, request);
  }

  const world: World = {
    nowMs: () => performance.now(),
    wallMs: () => Date.now(),
    perform(actor, effect) {
      // Each effect kind maps to its own handler, but the compiler cannot infer that from an indexed access.
      const perform = performers[effect.kind] as (actor: ActorId, effect: Outward) => void;
      perform(actor, effect);
    },
    reply: (to, body) => requests.reply(to, body),
    forget(actor) {
      timers.forget(actor);
      tails.forget(actor);
    },
    crashed: spec.onCrash,
    scheduled,
  };
  const kernel = new Kernel(world, random.fork("actors"));
  function onNatsError(what: string, denied: Denied | undefined): void {
    if (denied === undefined || !(isClientSubject(denied.subject) || isCopySubject(denied.subject)))
      log("warn", "natsError", { what });
  }
  const unsubscribers = Object.entries({ cluster: connection, clients: spec.clients }).flatMap(([name, transport]) => [
    transport?.onError(onNatsError),
    transport?.onChange((up) => log("info", up ? "natsReconnected" : "natsDisconnected", { connection: name })),
  ]);

  return {
    kernel,
    inbox,
    requests,
    tails,
    counts,
    async close() {
      if (closed) return;
      closed = true;
      for (const unsubscribe of unsubscribers) unsubscribe?.();
      requests.close();
      tails.close();
      timers.close();
      inbox.close();
      await Promise.all([compute.close(), spec.transfers?.close()]);
    },
  };
}

function performersOf({
  spec,
  inbox,
  streams,
  tails,
  requests,
  timers,
  compute,
  counts,
  answer,
  lost,
}: Parts): Performers {
  return {
    append(actor, { log, bytes, expectedSeq, ticket }) {
      const startMs = performance.now();
      streams.append({ log, bytes, expectedSeq }, (outcome) => {
        if (outcome.kind === "gone") lost(log.stream);
        counts.appends++;
        counts.appendMs += performance.now() - startMs;
        answer(actor, { kind: "appended", ticket, outcome });
      });
    },
    readLog(actor, { log, at, seq, ticket, background = false }) {
      streams.read({ log, at, seq, trustsPosition: background }, (outcome) => {
        // Some streams receive only reads while there is no leader, so a read must also recreate a lost lease stream.
        if (outcome.kind === "gone") lost(log.stream);
        answer(actor, { kind: "logRead", ticket, outcome });
      });
    },
    readStream(actor, { stream, create = false, ticket }) {
      const read = (): void =>
        streams.readStream(stream, (outcome) => answer(actor, { kind: "streamRead", ticket, outcome }));
      if (create) void addStream(inbox, stream, spec).then(read);
      else read();
    },
    surveyVersions: (actor, { stream, ticket }) =>
      void surveyVersions(inbox, stream, spec.times.readTimeoutMs).then((survey) =>
        answer(actor, { kind: "versionsSurveyed", ticket, survey }),
      ),
    trimStream: (_actor, { stream, belowSeq }) => streams.trim(stream, belowSeq),
    follow: (actor, { stream, fromSeq, subjects, isRelaxed }) =>
      tails.follow(actor, stream, fromSeq, subjects, isRelaxed),
    refilter: (actor, { stream, subjects }) => tails.refilter(actor, stream, subjects),
    unfollow: (actor, { stream }) => tails.unfollow(actor, stream),
    expedite: () => tails.expedite(),
    publish: (_actor, { subject, body }) => requests.publish(subject, body),
    ask: (actor, { subject, body, timeoutMs, ticket, behalf, urgent }) =>
      requests.ask(
        subject,
        body,
        timeoutMs,
        (outcome) => answer(actor, { kind: "answered", ticket, outcome }, urgent),
        behalf,
      ),
    offerFiles: (_actor, effect) => spec.transfers?.offer(effect),
    fetchFiles(actor, effect) {
      const { ticket } = effect;
      void spec.transfers?.fetch(effect).then((body) => {
        answer(actor, { kind: "answered", ticket, outcome: { kind: "answer", body } });
      });
    },
    acceptUpload: (_actor, { name }) => spec.transfers?.accept(name),
    findUpload(actor, { name, ticket }) {
      void Promise.resolve(spec.transfers?.isReceived(name)).then((body) => {
        answer(actor, { kind: "answered", ticket, outcome: { kind: "answer", body } });
      });
    },
    commit(actor, { writes, clears, ticket, soon, files }) {
      if (spec.store === undefined) throw new Error("this host has no store");
      const done =
        ticket === undefined
          ? undefined
          : (why?: ReturnType<typeof fault>): void =>
              answer(actor, { kind: "committed", ticket, ...(why === undefined ? {} : { fault: why }) });
      if (files !== undefined) spec.transfers?.keep(files.name);
      spec.store.commit(writes, clears ?? [], done, soon, files);
    },
    prefetch(actor, { reads, background, ticket }) {
      if (spec.store === undefined) throw new Error("this host has no store");
      spec.store.prefetch(reads, background, () => answer(actor, { kind: "prefetched", ticket }));
    },
    compute(actor, { job, input, ticket, onStore = false }) {
      const done = (outcome: ComputeOutcome): void => answer(actor, { kind: "computed", ticket, outcome });
      if (!onStore) return compute.run(job, input, done);
      if (spec.store === undefined) throw new Error("this host has no store");
      spec.store.snapshot((snapshot) =>
        "code" in snapshot ? done({ ok: false, fault: snapshot }) : compute.runOn(snapshot, job, input, done),
      );
    },
    wake: (actor, { name, afterMs, urgent }) => timers.wake(actor, name, afterMs, urgent),
    unwake: (actor, { name }) => timers.unwake(actor, name),
    log: (actor, { level, event, fields }) => spec.log(level, event, { actor, ...fields }),
  };
}

/** Recreates a lost stream if `restorableStream` allows it. */
async function restore(inbox: Inbox, stream: string, { streams, log }: WorldSpec): Promise<boolean> {
  const spec = restorableStream(stream, streams);
  if (spec === undefined) return false;
  const result = await ensureStream(inbox, spec, streams.replicas);
  if (!result.ok) log("error", "streamNotRestored", { stream, why: result.fault.message });
  else if (result.value === "made") log("warn", "streamRestored", { stream });
  return result.ok;
}

/** Creates a log stream before its first use. */
async function addStream(inbox: Inbox, stream: string, { streams, log }: WorldSpec): Promise<void> {
  const spec = restorableStream(stream, streams);
  const result = spec && (await ensureStream(inbox, spec, streams.replicas));
  if (result?.ok === false) log("warn", "streamNotAdded", { stream, why: result.fault.message });
  else if (result?.value === "made") log("info", "streamAdded", { stream });
}
