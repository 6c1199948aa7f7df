// An operator who drains a node and brings it back, so that it is refilled over its parked rows.

import type { Run } from "./run.js";
import { pick } from "./scenario.js";

export async function drainRepeatedly(run: Run): Promise<void> {
  const { db, env } = run;
  const random = run.random.fork("park");
  const { nodes } = await run.retry(() => db.cluster.nodes());
  const { id } = pick(random, nodes);
  const tables = run.tables.map(({ name }) => name);
  while (await run.pause(random, env.operatorMs / 2)) {
    const startMs = run.now();
    env.log(() => `drain ${id}`);
    await run.administer(() => db.admin.drain(id), "NOT_POSSIBLE");
    await run.pause(random, env.operatorMs);
    await run.administer(() => db.admin.undrain(id));
    env.log(() => `undrain ${id}`);
    await run.pause(random, env.operatorMs / 2);
    run.overlaps.record("park", tables, run.since(startMs));
  }
}
