// Decides when to balance the NATS servers, from successive observations of the streams. One step runs at a time.
// - Nothing starts until servers and stream leaders have been unchanged for a while, apart from the balancer's own steps.
// - A stream's leader is transferred at most once per cooldown, except to its home.
// - Streams move only while all servers are up. A move whose destination is lost is undone.
// - JetStream chooses the destination. If a move does not improve the spread, moves stop until the servers change.

import * as z from "zod";
import type { Immutable } from "../../base/kernel/immutable.js";
import { isLogStream } from "../../base/names/subjects.js";
import {
  type LoadedStream,
  RateMeter,
  type ServerLoad,
  type StreamPlacement,
  serverLoadSchema,
  serverLoads,
} from "./load.js";
import { MoveWatch } from "./move-watch.js";
import {
  type Homes,
  type LeaderTransfer,
  nextMove,
  nextTransfer,
  nextTransferHome,
  type StreamMove,
  spreadOf,
  usableHomes,
} from "./plan.js";

export const balancingModes = ["on", "leaders", "off"] as const;
export type BalancingMode = (typeof balancingModes)[number];

export interface BalancerTiming {
  readonly settleMs: number;
  /** Minimum time between two steps. */
  readonly stepMs: number;
  /** Minimum time between transfers of one stream, and before a refused kind of step is tried again. */
  readonly cooldownMs: number;
  readonly rateWindowMs: number;
}

/** A JetStream server that answered at an advertised address. */
export interface KnownServer {
  readonly name: string;
  readonly version: string;
  readonly movesSafely: boolean;
}

export interface Observation {
  readonly streams: readonly StreamPlacement[];
  /** False if some streams did not report. */
  readonly isComplete: boolean;
  /** Undefined if servers cannot be added. */
  readonly known: readonly KnownServer[] | undefined;
  readonly homes?: Homes | undefined;
}

/** Takes a stream off the lost destination `from`: `cancel` during its move, and `return` after it. */
interface UndoMove {
  readonly kind: "cancel" | "return";
  readonly stream: string;
  readonly from: string;
}

export type Step = LeaderTransfer | StreamMove | UndoMove;

export const natsLoadSchema = z.object({
  servers: z.array(serverLoadSchema),
  balancing: z.string(),
  isBlocked: z.boolean(),
});
export type NatsLoad = Immutable<z.output<typeof natsLoadSchema>>;

export interface Decision {
  readonly load: NatsLoad;
  readonly step: Step | undefined;
  /** Descriptions of moves that lost a server; each is returned once. */
  readonly incidents: readonly string[];
}

interface Verdict {
  readonly balancing: string;
  readonly isBlocked?: boolean;
  readonly step?: Step;
}

export class Balancer {
  private readonly meter: RateMeter;
  private readonly leaders = new Map<string, string>();
  private readonly transferredAtMs = new Map<string, number>();
  private readonly refusals = new Map<Step["kind"], { readonly why: string; readonly untilMs: number }>();
  private readonly moves = new Map<string, MoveWatch>();
  private previous: readonly StreamPlacement[] = [];
  private servers: readonly ServerLoad[] = [];
  private changedAtMs = 0;
  private last: { readonly step: Step; readonly atMs: number } | undefined;
  /** The spread before the last move among the present servers. */
  private spreadBefore = Number.POSITIVE_INFINITY;

  constructor(
    private readonly mode: BalancingMode,
    private readonly timing: BalancerTiming,
  ) {
    this.meter = new RateMeter(timing.rateWindowMs);
  }

  /** Whether a move is in progress, during which observations should be frequent. */
  get isMoving(): boolean {
    return this.moves.size > 0;
  }

  observe(seen: Observation, nowMs: number): Decision {
    const streams = seen.streams.map((stream) => this.meter.measure(stream, nowMs));
    const servers = serverLoads(
      streams,
      seen.known?.map(({ name }) => name),
    );
    this.noteChanges(seen, servers, nowMs);
    const incidents = streams.flatMap((stream) => this.followMove(stream, nowMs));
    this.previous = streams;
    const { balancing, isBlocked = false, step } = this.decide(streams, seen, nowMs);
    const isDue = this.last === undefined || nowMs - this.last.atMs >= this.timing.stepMs;
    return { load: { servers, balancing, isBlocked }, step: isDue ? step : undefined, incidents };
  }

  /** Records that a step is being requested. */
  started(step: Step, nowMs: number): void {
    this.last = { step, atMs: nowMs };
    if (step.kind === "transfer") this.transferredAtMs.set(step.stream, nowMs);
    if (step.kind !== "move") return;
    this.spreadBefore = spreadOf(this.servers);
    this.moves.set(step.stream, new MoveWatch(this.holdersOf(step.stream), nowMs));
  }

  refused(step: Step, why: string, nowMs: number): void {
    this.refusals.set(step.kind, { why, untilMs: nowMs + this.timing.cooldownMs });
    if (step.kind === "move") this.spreadBefore = Number.POSITIVE_INFINITY;
  }

  private holdersOf(stream: string): readonly string[] {
    return this.previous.find(({ name }) => name === stream)?.copies.map(({ server }) => server) ?? [];
  }

  private noteChanges({ streams, isComplete }: Observation, servers: readonly ServerLoad[], nowMs: number): void {
    const membersOf = (all: readonly ServerLoad[]): string => all.map(({ name, isUp }) => `${name} ${isUp}`).join();
    if (membersOf(servers) !== membersOf(this.servers)) {
      this.changedAtMs = nowMs;
      this.spreadBefore = Number.POSITIVE_INFINITY;
      this.refusals.clear();
    }
    this.servers = servers;
    if (!isComplete) this.changedAtMs = nowMs;
    for (const { name, leader } of streams) {
      const isOwn = name === this.last?.step.stream && nowMs - this.last.atMs < this.timing.settleMs;
      if (leader === "" || (leader !== this.leaders.get(name) && !isOwn)) this.changedAtMs = nowMs;
      this.leaders.set(name, leader);
    }
  }

  /** Returns a description for each server that the stream's move has newly lost. */
  private followMove(stream: StreamPlacement, nowMs: number): string[] {
    const { name, movingTo, leader } = stream;
    if (!isLogStream(name) || leader === "") return [];
    if (movingTo !== undefined && !this.moves.has(name))
      this.moves.set(name, new MoveWatch(this.holdersOf(name), nowMs));
    const move = this.moves.get(name);
    if (move === undefined) return [];
    const lost = move.observe(stream, this.servers, nowMs);
    if (move.isOver(nowMs)) this.moves.delete(name);
    return lost.map(
      (server) =>
        `NATS server ${server} stopped responding while the stream ${name} was moving; the other servers hold its records`,
    );
  }

  private decide(streams: readonly LoadedStream[], { known, homes = new Map() }: Observation, nowMs: number): Verdict {
    if (this.mode === "off") return { balancing: "balancing is off" };
    if (this.servers.length <= 1) return { balancing: "one server holds all streams" };
    const [undoing] = streams.flatMap((stream) => this.undoMove(stream, nowMs) ?? []);
    if (undoing !== undefined) return undoing;
    const moving = streams.find(({ movingTo }) => movingTo !== undefined);
    if (moving !== undefined) return { balancing: `moving ${moving.name} to ${moving.movingTo?.join(", ")}` };
    const ending = streams.find((stream) => this.moves.get(stream.name)?.hasSurplus(stream));
    if (ending !== undefined) return { balancing: `removing the old copy of ${ending.name}` };
    if (nowMs - this.changedAtMs < this.timing.settleMs)
      return { balancing: "waiting until servers and stream leaders are stable" };
    const move = this.move(streams, known, nowMs);
    if (move?.step !== undefined) return move;
    return (
      this.transfer(streams, usableHomes(streams, this.servers, homes), nowMs) ?? move ?? { balancing: "balanced" }
    );
  }

  /** JetStream completes a move without its destination if the other copies are a majority, and waits otherwise. */
  private undoMove({ name: stream, movingTo }: LoadedStream, nowMs: number): Verdict | undefined {
    const from = this.moves.get(stream)?.lostDestination();
    const step: Step | undefined =
      from === undefined ? undefined : { kind: movingTo ? "cancel" : "return", stream, from };
    if (step === undefined || this.mode !== "on" || this.isRecent(step.kind, nowMs)) return undefined;
    return this.unlessRefused(step, `undoing the move of ${stream} to ${from}`, nowMs);
  }

  /** Whether the last step was of this kind, and may not have taken effect yet. */
  private isRecent(kind: Step["kind"], nowMs: number): boolean {
    return this.last?.step.kind === kind && nowMs - this.last.atMs < this.timing.settleMs;
  }

  private move(streams: readonly LoadedStream[], known: Observation["known"], nowMs: number): Verdict | undefined {
    const down = this.servers.find(({ isUp }) => !isUp);
    if (down !== undefined) return { balancing: `NATS server ${down.name} is down`, isBlocked: true };
    if (this.mode !== "on" || known === undefined) return undefined;
    const unseen = this.servers.find(({ name }) => !known.some((server) => server.name === name));
    if (unseen !== undefined)
      return { balancing: `streams are not moved, because ${unseen.name} has no address that this machine can reach` };
    const step = nextMove(streams, this.servers);
    if (step === undefined) return undefined;
    const isStuck = spreadOf(this.servers) >= this.spreadBefore;
    if (isStuck && this.isRecent("move", nowMs)) return { balancing: "waiting for a stream to move" };
    const old = known.find(({ movesSafely }) => !movesSafely);
    const why =
      old !== undefined
        ? `${old.name} runs nats-server ${old.version}, and moves are safe only if all servers run 2.15 or newer`
        : isStuck
          ? "the last move did not even them out"
          : undefined;
    if (why !== undefined) return { balancing: `streams are not moved, because ${why}`, isBlocked: true };
    return this.unlessRefused(step, `moving ${step.stream} from ${step.from}`, nowMs);
  }

  private transfer(streams: readonly LoadedStream[], homes: Homes, nowMs: number): Verdict | undefined {
    const isRested = (stream: string): boolean =>
      nowMs - (this.transferredAtMs.get(stream) ?? Number.NEGATIVE_INFINITY) >= this.timing.cooldownMs;
    // JetStream may choose another server than the preferred one, and is then not asked again at once.
    const mayReturn = ({ name }: LoadedStream): boolean =>
      nowMs - (this.transferredAtMs.get(name) ?? Number.NEGATIVE_INFINITY) >= this.timing.settleMs;
    const step =
      nextTransferHome(streams.filter(mayReturn), homes) ??
      nextTransfer(streams, this.servers, (stream) => isRested(stream) && !homes.has(stream));
    return step && this.unlessRefused(step, `making ${step.to} the leader of ${step.stream}`, nowMs);
  }

  private unlessRefused(step: Step, balancing: string, nowMs: number): Verdict {
    const refusal = this.refusals.get(step.kind);
    return refusal !== undefined && nowMs < refusal.untilMs
      ? { balancing: refusal.why, isBlocked: true }
      : { balancing, step };
  }
}
