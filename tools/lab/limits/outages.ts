// Faults of a running cluster: long stalls, processes that never return, and clock jumps.

import { setTimeout as sleep } from "node:timers/promises";
import { defaultTiming, limits } from "../../../src/base/config/limits.js";
import { partNames } from "../chaos/processes.js";
import { withCleanup } from "../live/cleanup.js";
import { leaderNames } from "../live/locations.js";
import type { Feature } from "../workload/features.js";
import { liveEnvironment } from "../workload/live.js";
import { pick } from "../workload/scenario.js";
import { CombinedWorkload } from "../workload/workload.js";
import { type Fault, type FaultContext, Observers } from "./observers.js";
import { firstFragment, mergeFirst, splitLast } from "./placement.js";
import { allEnded } from "./sequences.js";
import { programsOf } from "./testbed.js";
import { TrackedTable } from "./tracked-table.js";

/** Longer than the longest deadline, and thus than every lease, ping and retry. */
export const longestStallMs = limits.deadlineMs + 2000;
/** Long enough for a node's replicas to be given up, and for NATS and its clients to close their connections. */
export const shortestStallMs = defaultTiming.rebuildAfterMs + 6000;

/** The features whose checks do not wait for a delayed request to become impossible. */
const stallFeatures: readonly Feature[] = ["counters", "batches", "transactions", "functions", "watch", "faults"];
const hourMs = 3_600_000;
const jumpLastsMs = 3000;

async function observe(context: FaultContext): Promise<Observers> {
  const observers = await Observers.open(context, context.table);
  await context.bed.retry(() => observers.backUpContinuously());
  return observers;
}

async function freeze({ bed }: FaultContext, names: readonly string[], how: string): Promise<void> {
  bed.options.log(`freezing ${names.join(", ")} ${how}`);
  for (const name of names) if (!(await bed.cluster.signal(name, "SIGSTOP"))) throw new Error(`${name} is not running`);
}

/** Writes rows of all sizes through both kinds of client. Large ones leave partial messages in stalled sockets. */
async function whileWriting(
  { bed, table, random }: FaultContext,
  forMs: number,
  fault: () => Promise<void>,
): Promise<void> {
  const writes: Promise<unknown>[] = [fault()];
  for (let count = 0; count < 40; count++) {
    const row = table.rowOfSize(pick(random, [100, 1000, 10_000, limits.documentBytes / 2]));
    writes.push(sleep((count * forMs) / 40).then(() => table.put(row, count % 2 === 0 ? bed.db : bed.plain)));
  }
  await allEnded(writes);
}

/** Runs the combined workload around `work`, which must end with a cluster that serves requests. */
function underCombinedWorkload(
  { bed, random }: FaultContext,
  stallMs: number,
  work: () => Promise<void>,
): Promise<void> {
  return withCleanup(bed.cleanup, async (cleanup) => {
    const live = await liveEnvironment(cleanup, bed.cluster, false, await programsOf(bed.options.build));
    const environment = { ...live, maxDelayMs: live.maxDelayMs + stallMs };
    const workload = await CombinedWorkload.open(environment, random.below(2 ** 32), stallFeatures);
    workload.start();
    await work().finally(() => workload.finish(5000));
    for (const { checker, violations } of workload.report().verdicts)
      for (const violation of violations.slice(0, 3))
        await bed.verdicts.check("replies", `combined workload, ${checker}`, () => Promise.reject(violation));
  });
}

function stall(victimsOf: (context: FaultContext) => Promise<readonly string[]>): Fault {
  return {
    async inject(context) {
      const { bed, stallMs } = context;
      const observers = await observe(context);
      await underCombinedWorkload(context, stallMs, async () => {
        const victims = await victimsOf(context);
        bed.faultEndMs = performance.now() + stallMs;
        await whileWriting(context, stallMs, async () => {
          await freeze(context, victims, `for ${Math.round(stallMs / 1000)} s`);
          await sleep(stallMs);
          for (const name of victims) await bed.cluster.signal(name, "SIGCONT");
        });
        await bed.untilReplicated();
      });
      return observers;
    },
  };
}

async function someHosts({ bed, random, table }: FaultContext): Promise<readonly string[]> {
  const others = [...(await leaderNames(bed.queryClient)), "r1"].filter(() => random.below(2) === 0);
  return [(await firstFragment(table)).primary, ...others];
}

/** The lost node has the only replica of a table that has been split and merged, so that table stays unavailable. */
const lostHosts: Fault = {
  isPermanent: true,
  async inject(context) {
    const { bed, random, table } = context;
    const doomed = await TrackedTable.create(context, "doomed", { partitioning: "range", replicas: 1 });
    await doomed.grow(5);
    await splitLast(doomed, "8");
    await mergeFirst(doomed);
    const observers = await observe(context);
    const leaders = random.below(2) === 0 ? await leaderNames(bed.queryClient) : [];
    await freeze(context, [(await firstFragment(doomed)).primary, ...leaders], "for good");
    await table.grow(5);
    await bed.verdicts.check("recovery", "a unique index while a node is lost", () =>
      table.createIndex({ name: "checksums", fields: "checksum", unique: true }),
    );
    return observers;
  },
};

function clockJump(offsetsMs: readonly number[]): Fault {
  return {
    async inject(context) {
      const { bed, random } = context;
      const observers = await observe(context);
      const offsetMs = pick(random, offsetsMs);
      bed.options.log(`shifting the cluster's clock by ${offsetMs / hourMs} h`);
      await bed.shiftClock(offsetMs);
      await whileWriting(context, jumpLastsMs, () => sleep(jumpLastsMs));
      await bed.shiftClock(0);
      return observers;
    },
  };
}

export const outages: Readonly<Record<string, Fault>> = {
  natsStall: stall(({ bed }) => partNames(bed.cluster, /^nats-\d+$/)),
  hostStall: stall(someHosts),
  lostHosts,
  clockAhead: clockJump([hourMs, 8 * 24 * hourMs]),
  clockBehind: clockJump([-hourMs, -8 * 24 * hourMs]),
};
