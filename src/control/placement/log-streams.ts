// Chooses a log stream for each node's primaries. Records can share a message only within a stream, and streams are
// the unit that NATS spreads over its servers.
// Invariant: streams differ by at most one in their number of nodes, and a balanced choice is stable.

import type { NodeId } from "../../base/names/subjects.js";

export interface StreamUser {
  readonly primary: NodeId;
  readonly group: number;
}

/** Keeps as many of the existing fragments as possible in their streams. `added`: nodes about to get a primary. */
export function homeStreams(
  groups: readonly number[],
  fragments: Iterable<StreamUser>,
  added: Iterable<NodeId> = [],
): Map<NodeId, number> {
  const uses = usesOf(fragments);
  const nodes = [...new Set([...uses.map(({ primary }) => primary), ...added])].sort();
  const homes = new Map<NodeId, number>();
  const users = new Map(groups.map((group) => [group, 0]));
  const fairShare = Math.floor(nodes.length / groups.length);
  let extras = nodes.length % groups.length;
  const take = (node: NodeId, group: number): void => {
    const count = users.get(group);
    if (count === undefined || homes.has(node) || count > fairShare || (count === fairShare && extras === 0)) return;
    if (count === fairShare) extras--;
    users.set(group, count + 1);
    homes.set(node, group);
  };
  for (const { primary, group } of uses) take(primary, group);
  const leastUsed = (): number =>
    groups.reduce((best, group) => ((users.get(group) ?? 0) < (users.get(best) ?? 0) ? group : best));
  for (const node of nodes) take(node, leastUsed());
  return homes;
}

/** The streams of which one node writes more than half of the fragments, with that node. */
export function mainWriters(fragments: Iterable<StreamUser>): StreamUser[] {
  const byGroup = Map.groupBy(usesOf(fragments), ({ group }) => group);
  return [...byGroup.values()].flatMap(([first, ...others]) =>
    first !== undefined && first.count > others.reduce((sum, { count }) => sum + count, 0)
      ? { group: first.group, primary: first.primary }
      : [],
  );
}

/** The number of fragments per primary and stream, largest first. */
function usesOf(fragments: Iterable<StreamUser>): (StreamUser & { count: number })[] {
  const uses = new Map<string, StreamUser & { count: number }>();
  for (const { primary, group } of fragments) {
    const key = `${primary} ${group}`;
    const known = uses.get(key);
    if (known === undefined) uses.set(key, { primary, group, count: 1 });
    else known.count++;
  }
  return [...uses.values()].sort((a, b) => b.count - a.count || a.group - b.group || (a.primary < b.primary ? -1 : 1));
}
