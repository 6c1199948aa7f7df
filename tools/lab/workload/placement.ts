// Operators that split, merge and move fragments, and drain nodes. The cluster may reject any of their requests.

import { until } from "../../../cluster/nats-server/until.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { asFault, never, type Run } from "./run.js";
import { pick, type TestTable } from "./scenario.js";

/** Resolves to whether the change was made. */
type Change = (run: Run, table: TestTable, random: Random) => Promise<boolean>;

const maxFragments = 10;
const deadlineMs = 4000;

const changes: Readonly<Record<"split" | "merge" | "move", Change>> = {
  async split({ db, tenants }, table, random) {
    const fragments = await db.cluster.fragments(table.name);
    if (fragments.length >= maxFragments) return false;
    const request = { table: table.name, deadlineMs };
    if (random.next() < 0.3) return succeeds(db.admin.split({ ...request, fragment: pick(random, fragments).id }));
    const at = table.key(
      pick(random, random.next() < 0.5 ? pick(random, tenants).keys : tenants.flatMap(({ keys }) => keys)),
    );
    for (const { id } of fragments) if (await succeeds(db.admin.split({ ...request, fragment: id, at }))) return true;
    return false;
  },

  /** Neighbours must be on the same nodes to be merged. */
  async merge(run, { name: table }, random) {
    const fragments = await run.db.cluster.fragments(table);
    const [left, right] = fragments.slice(random.below(fragments.length - 1));
    if (left === undefined || right === undefined) return false;
    const [wanted = [], held = []] = [left, right].map(({ replicas }) => replicas.map(({ node }) => node));
    const missing = wanted.filter((node) => !held.includes(node));
    for (const from of held.filter((node) => !wanted.includes(node))) {
      const to = missing.pop();
      if (to !== undefined)
        await completes(run, await run.db.admin.move({ table, fragment: right.id, from, to, deadlineMs }));
    }
    return succeeds(run.db.admin.merge({ table, left: left.id, right: right.id, deadlineMs }));
  },

  async move(run, { name: table }, random) {
    const { id, replicas } = pick(random, await run.db.cluster.fragments(table));
    const { nodes } = await run.db.cluster.nodes();
    const to = pick(random, nodes).id;
    const hasReplica = replicas.some(({ node }) => node === to);
    const strategy = hasReplica ? "leader-only" : pick(random, ["log-shipping", "copy-on-write"] as const);
    return completes(run, await run.db.admin.move({ table, fragment: id, to, strategy, deadlineMs }));
  },
};

export async function changePlacement(run: Run, kind: keyof typeof changes, tables = run.tables): Promise<void> {
  const random = run.random.fork(kind);
  const meanMs = run.env.operatorMs * pick(random, [0.1, 0.3, 1]);
  while (await run.pause(random, meanMs)) {
    const table = pick(random, tables);
    const startMs = run.now();
    if ((await changes[kind](run, table, random).catch(asFault)) !== true) continue;
    run.overlaps.record(kind, [table.name], run.since(startMs));
    run.env.log(() => `${kind} in ${table.name}`);
  }
}

/**
 * Allows splits inside the partitions of hash tables, and makes some. The setting is also turned off again, which the
 * cluster must refuse while a partition is split.
 */
export async function splitPartitions(run: Run): Promise<void> {
  const random = run.random.fork("partitionSplits");
  const tables = run.tables.filter(({ hasSortKey, definition }) => hasSortKey && definition.partitioning !== "range");
  for (let meanMs = 1; await run.pause(random, meanMs); meanMs = run.env.operatorMs * 0.2) {
    const table = pick(random, tables);
    const [startMs, partitionSplits] = [run.now(), random.next() < 0.8];
    const isAltered = await succeeds(run.db.admin.alterTable({ name: table.name, partitionSplits, deadlineMs }));
    if (!isAltered || (await changes.split(run, table, random).catch(asFault)) !== true) continue;
    if (partitionSplits) run.overlaps.record("partitionSplits", [table.name], { startMs, endMs: never });
    run.env.log(() => `split in ${table.name}, with partitionSplits ${partitionSplits}`);
  }
}

function succeeds(request: Promise<unknown>): Promise<boolean> {
  return request.then(
    () => true,
    (error: unknown) => !asFault(error),
  );
}

async function completes({ db }: Run, move: number): Promise<boolean> {
  let outcome: string | undefined;
  const hasEnded = async (): Promise<boolean> => {
    outcome = (await db.cluster.moves(true)).find((one) => one.move === move)?.outcome;
    return outcome !== undefined;
  };
  await until(hasEnded, deadlineMs, 200);
  return outcome === "done";
}

const minNodes = 3;
/** A resize is awaited for about twice the operator's usual pause. */
const polls = { count: 20, share: 0.1 };

/**
 * Shrinks and grows the cluster in cycles, so that replicas catch up over parked rows in both directions. Some resizes
 * run to their end, and the others are reversed midway.
 */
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
