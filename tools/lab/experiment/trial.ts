// Plays the day of the scaling experiment against one policy. Every run starts with the cheapest fixed cluster.

import { cpus } from "node:os";
import { streams } from "../../../src/base/names/subjects.js";
import { groupOf } from "../../../src/prediction/load/group.js";
import { type Recommendation, type TargetOptions, targetNodes } from "../../../src/prediction/scaling/target.js";
import { printProgress } from "../live/figures.js";
import { observing } from "../live/loops.js";
import { withStreams } from "../live/nats-admin.js";
import { playTrace } from "../replay/harness.js";
import { type ScaledCluster, sampleMs, tableName } from "./cluster.js";
import { type Day, maxNodes, minNodes, speed, warmUpMs } from "./day.js";
import { Player } from "./player.js";
import { decisionMs, usableQps } from "./prediction.js";
import { isViolation, type Observed, type Resize, type Second } from "./score.js";

const pollMs = decisionMs / speed;
/** Most requests of a second have ended this much later. */
const reportLagSeconds = 3;

const secondsOf = (traceMs: number): number => Math.round(traceMs / speed / 1000);

/** The longer of a scale-in and a scale-out. They run under load, because moves are then paced. */
export async function timeResizes(scaled: ScaledCluster, day: Day): Promise<number> {
  const player = new Player(scaled.client.table(tableName), scaled.rows);
  const fewNodes = minNodes + 1;
  const resizes = async (): Promise<number> =>
    Math.max(await scaled.resize(fewNodes), await scaled.resize(day.fixedNodes));
  return observing(resizes(), () => player.play(() => (fewNodes * usableQps) / 2, 1), 0);
}

export async function runPredictive(scaled: ScaledCluster, day: Day): Promise<Observed> {
  const { cluster, client } = scaled;
  await scaled.resize(day.fixedNodes);
  // The bounds are set before the history is read, because the controller replays it under them.
  await client.admin.setPolicy({ mode: "static", scaling: { minNodes, maxNodes } });
  const run = new Run(scaled, day, warmUpMs);
  const fromMs = day.fromMs - warmUpMs;
  const { result } = await playTrace({
    ...{ cluster, client, demand: day.demand, fragments: scaled.fragmentIds, sampleMs, speed, seed: 1, fromMs, pollMs },
    pastMs: fromMs / speed,
    group: groupOf(cluster.login.user, {}),
    policy: { mode: "predictive" },
    staticMs: warmUpMs / speed,
    afterSetUp: () => forgetSetUp(scaled),
    load: () => run.play(),
    observe: () => run.poll(),
  });
  return run.finish(result);
}

/** The rival knows the offered load exactly and at once, which a real one would not. */
export async function runReactive(scaled: ScaledCluster, day: Day, options: TargetOptions): Promise<Observed> {
  await scaled.resize(day.fixedNodes);
  const run = new Run(scaled, day, warmUpMs / 12);
  let [ordered, asked] = [day.fixedNodes, [] as readonly Recommendation[]];
  async function decide(): Promise<void> {
    const { atMs } = run;
    if (atMs < day.fromMs) return;
    const { nodes } = await scaled.client.cluster.nodes();
    const serving = nodes.filter(({ state, primaries, draining }) => state === "up" && primaries > 0 && !draining);
    const use = day.rateAt(atMs) / usableQps;
    const answer = targetNodes(options, use, Math.max(1, Math.min(ordered, serving.length)), ordered, atMs, asked);
    asked = answer.asked;
    if (answer.wanted !== ordered) await scaled.order(answer.wanted);
    ordered = answer.wanted;
    await run.poll(`the load fills ${use.toFixed(1)} nodes`);
  }
  return run.finish(await observing(run.play(), () => decide().catch(() => undefined), pollMs));
}

/** Deletes the roll-ups of the set-up. The forecaster would write them again, so it is paused until it is restarted. */
async function forgetSetUp({ cluster }: ScaledCluster): Promise<void> {
  await cluster.signal("f1", "SIGSTOP");
  await withStreams(cluster, async (manager) => {
    const { config } = await manager.streams.info(streams.history);
    await manager.streams.delete(streams.history);
    await manager.streams.add(config);
  });
}

class Run {
  private readonly player: Player;
  private readonly nodes: number[] = [];
  private readonly resizes: Resize[] = [];
  private startMs = 0;
  private cpuAtStart: CpuTime | undefined;

  /** `leadMs` is the time of the trace that is played before the scored period. */
  constructor(
    private readonly scaled: ScaledCluster,
    private readonly day: Day,
    private readonly leadMs: number,
  ) {
    this.player = new Player(scaled.client.table(tableName), scaled.rows);
  }

  /** The present time of the trace. */
  get atMs(): number {
    return this.day.fromMs - this.leadMs + (performance.now() - this.startMs) * speed;
  }

  async play(): Promise<Second[]> {
    const { day, leadMs } = this;
    this.startMs = performance.now();
    const rateAt = (ms: number): number => day.rateAt(day.fromMs - leadMs + ms * speed);
    return (await this.player.play(rateAt, secondsOf(leadMs + day.toMs - day.fromMs))).slice(secondsOf(leadMs));
  }

  /** A poll that fails is made up for by the next. */
  async poll(ownReason?: string): Promise<void> {
    this.cpuAtStart ??= cpuTime();
    const billed = await this.scaled.billed().catch(() => undefined);
    if (billed === undefined || billed.wanted === 0) return;
    const second = Math.max(0, Math.floor((this.atMs - this.day.fromMs) / speed / 1000));
    while (this.nodes.length <= second) this.report(this.nodes.push(billed.nodes) - 1 - reportLagSeconds);
    if (billed.wanted === (this.resizes.at(-1)?.nodes ?? this.day.fixedNodes)) return;
    const resize = { second, nodes: billed.wanted, why: ownReason ?? billed.why };
    this.resizes.push(resize);
    printProgress(`  ${second} s: ${resize.nodes} nodes; ${resize.why}`);
  }

  private report(second: number): void {
    const counts = second < 0 ? undefined : this.player.seconds[second + secondsOf(this.leadMs)];
    if (counts !== undefined && isViolation(counts))
      printProgress(`  ${second} s: ${counts.slow} slow and ${counts.failed} failed requests of ${counts.offered}`);
  }

  async finish(seconds: readonly Second[]): Promise<Observed> {
    const [before = cpuTime(), now] = [this.cpuAtStart, cpuTime()];
    return {
      seconds,
      nodes: seconds.map((_, second) => this.nodes[second] ?? this.nodes.at(-1) ?? 0),
      resizes: this.resizes,
      busyShare: 1 - (now.idle - before.idle) / Math.max(1, now.total - before.total),
      lost: await this.player.countLost(),
    };
  }
}

type CpuTime = Readonly<Record<"idle" | "total", number>>;

function cpuTime(): CpuTime {
  const all = cpus().map(({ times }) => times);
  const total = all.flatMap((times) => Object.values(times)).reduce((sum, ms) => sum + ms, 0);
  return { total, idle: all.reduce((sum, { idle }) => sum + idle, 0) };
}
