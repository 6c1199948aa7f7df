// Starts and stops the nodes of a `--wild` run as the leader requests, like a slow and unreliable autoscaler.
// - A released node stops, and its disk is deleted once the cluster has removed it. Until then it can restart with it.
// - At the end, all nodes run.

import { type Figures, figuresIn } from "../../cluster/scaling/scaler.js";
import type { Random } from "../../src/base/kernel/random.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { Seat, World } from "./world.js";

const lookMs = 500;
const timeoutMs = 5000;
const mostNodes = 9;

export class NodeStarter {
  readonly counts = { started: 0, ended: 0, takenBack: 0 };
  /** Nodes that are stopped but not yet removed, with the time of the stop. */
  private readonly resting = new Map<Seat, number>();
  private sleepsUntilMs = 0;
  private stopped = false;

  constructor(
    private readonly world: World,
    private readonly random: Random,
    private readonly views: () => readonly ClusterView[],
  ) {}

  start(): void {
    this.world.clock.after(lookMs * (0.5 + this.random.next()), () => {
      if (this.stopped) return;
      this.look();
      this.start();
    });
  }

  stop(): void {
    this.stopped = true;
    for (const seat of this.resting.keys()) this.world.wakeSeat(seat);
    this.resting.clear();
  }

  private look(): void {
    const { world, random } = this;
    const { nowMs } = world.clock;
    this.bury(nowMs);
    if (nowMs < this.sleepsUntilMs) return;
    if (random.next() < 0.05) this.sleepsUntilMs = nowMs + random.next() * 8000;
    world.network.ask("u0", subjects.cluster("plan"), { deadlineMs: 1000 }, 1200, (outcome) => {
      const figures = outcome.kind === "answer" && !this.stopped ? figuresIn(outcome.body) : undefined;
      if (figures !== undefined) this.follow(figures);
    });
  }

  private follow({ release, running }: Figures): void {
    const { world } = this;
    const nodes = world.seatsOf("node").filter((seat) => !this.resting.has(seat));
    for (const seat of nodes) {
      if (!release.includes(seat.name)) continue;
      world.restSeat(seat, "released by scale-in");
      this.resting.set(seat, world.clock.nowMs);
    }
    const left = nodes.filter((seat) => !this.resting.has(seat)).length;
    for (let more = Math.min(running, mostNodes) - left; more > 0; more--) {
      this.counts.started++;
      world.addNode();
    }
  }

  private bury(nowMs: number): void {
    const known = this.views()[0]?.nodes;
    for (const [seat, sinceMs] of this.resting) {
      if (known?.has(seat.name) === false) {
        this.counts.ended++;
        this.world.removeSeat(seat);
      } else if (nowMs - sinceMs > timeoutMs) {
        this.counts.takenBack++;
        this.world.wakeSeat(seat);
      } else continue;
      this.resting.delete(seat);
    }
  }
}
