// An operator who shrinks and grows the cluster in cycles, so that replicas catch up over parked rows in both
// directions. Some resizes run to their end, and the others are reversed midway.

import type { Random } from "../../../src/base/kernel/random.js";
import type { Run } from "./run.js";

const minNodes = 3;
/** A resize is awaited for about twice the operator's usual pause. */
const polls = { count: 20, share: 0.1 };

export async function resizeRepeatedly(run: Run): Promise<void> {
  const { db, env } = run;
  const random = run.random.fork("park");
  const nodes = env.permanentNodes ?? (await run.retry(() => db.cluster.nodes())).nodes.map(({ id }) => id);
  const first = random.below(nodes.length);
  const count = 1 + random.fork("count").below(Math.max(1, nodes.length - minNodes));
  const ids = [...nodes, ...nodes].slice(first, first + count);
  const tables = run.tables.map(({ name }) => name);
  while (await run.pause(random, env.operatorMs / 2)) {
    const startMs = run.now();
    env.log(() => `drain ${ids}`);
    for (const id of ids) await run.administer(() => db.admin.drain(id), "NOT_POSSIBLE");
    await letMovesRun(run, random, env.operatorMs);
    for (const id of ids) await run.administer(() => db.admin.undrain(id));
    env.log(() => `undrain ${ids}`);
    await letMovesRun(run, random, env.operatorMs / 2);
    run.overlaps.record("park", tables, run.since(startMs));
  }
}

async function letMovesRun(run: Run, random: Random, meanMs: number): Promise<void> {
  await run.pause(random, meanMs);
  for (let left = random.next() < 0.5 ? polls.count : 0; left > 0 && !run.isStopping; left--) {
    const moves = await run.retry(() => run.db.cluster.moves());
    if (!moves.some(({ cause }) => cause === "drain" || cause === "join")) return;
    await run.pause(random, polls.share * run.env.operatorMs);
  }
}
