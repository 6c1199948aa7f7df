// Merges, copies and moves a table's fragments. Each function repeats its request until the result is visible, because
// the planner may be moving the same fragment.

import type { FragmentInfo } from "../../../cluster/client/index.js";
import { nodeCount } from "./testbed.js";
import type { TrackedTable } from "./tracked-table.js";
import { ignoring } from "./verdicts.js";

const ignoreRace = ignoring("NOT_POSSIBLE", "UNKNOWN_FRAGMENT");

export async function firstFragment({ bed, name }: TrackedTable): Promise<FragmentInfo> {
  const [first] = await bed.retry(() => bed.db.cluster.fragments(name));
  if (first === undefined) throw new Error(`${name} has no fragment`);
  return first;
}

/** Merges the first two fragments, which must be on the same nodes. */
export async function mergeFirst({ bed, name: table }: TrackedTable): Promise<void> {
  const [, second] = await bed.retry(() => bed.db.cluster.fragments(table));
  await bed.until(async () => {
    const fragments = await bed.db.cluster.fragments(table);
    const left = fragments[fragments.findIndex(({ id }) => id === second?.id) - 1];
    if (left === undefined || second === undefined) return undefined;
    await bed.db.admin.merge({ table, left: left.id, right: second.id }).catch(ignoreRace);
    return `fragments ${left.id} and ${second.id} are not merged`;
  });
}

/** Splits the last fragment of a range table. */
export async function splitLast({ bed, name: table }: TrackedTable, at: string): Promise<void> {
  await bed.until(async () => {
    const last = (await bed.db.cluster.fragments(table)).at(-1);
    if (last === undefined || String(last.from ?? "") >= at) return undefined;
    await bed.db.admin.split({ table, fragment: last.id, at }).catch(ignoreRace);
    return `fragment ${last.id} is not split`;
  });
}

/** Makes `to` the primary of the first fragment. */
export async function moveFirst(table: TrackedTable, to: string): Promise<void> {
  const { bed, name } = table;
  const moves: number[] = [];
  await bed.until(async () => {
    const { id, primary } = await firstFragment(table);
    if ((await bed.db.cluster.moves()).some(({ fragment, outcome }) => fragment === id && outcome === undefined))
      return `fragment ${id} is being moved`;
    const past = await bed.db.cluster.moves(true);
    if (primary === to || past.some(({ move, outcome }) => moves.includes(move) && outcome === "done"))
      return undefined;
    const request = { table: name, fragment: id, to, makePrimary: true };
    await bed.db.admin.move(request).then((move) => moves.push(move), ignoreRace);
    return `fragment ${id} has not moved to ${to}`;
  });
}

/** Replaces a replica of the first fragment by a new copy, and lets that copy serve the reads. */
export async function copyFirst(table: TrackedTable): Promise<void> {
  const kept = await setReplicas(table, nodeCount - 1);
  for (const node of await setReplicas(table, nodeCount)) if (!kept.includes(node)) await moveFirst(table, node);
}

async function setReplicas(table: TrackedTable, count: number): Promise<readonly string[]> {
  const { bed, name } = table;
  await bed.until(async () => {
    const { id, replicas } = await firstFragment(table);
    if (replicas.length !== count) await bed.db.admin.setReplicas(name, id, count).catch(ignoreRace);
    else if (replicas.every(({ state }) => state === "ready")) return undefined;
    return `fragment ${id} needs ${count} replicas and has ${replicas.map(({ node, state }) => `${node} ${state}`).join(", ")}`;
  });
  return (await firstFragment(table)).replicas.map(({ node }) => node);
}
