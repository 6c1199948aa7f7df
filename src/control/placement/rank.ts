// Chooses among candidates by several criteria in order of importance.

/** Lower is better, and an earlier entry outweighs all later ones. */
export type Rank = readonly number[];

function compareRanks(a: Rank, b: Rank): number {
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return (a[at] ?? 0) - (b[at] ?? 0);
  return 0;
}

/** All candidates that share the best rank, in their original order. */
export function bestOf<T>(candidates: Iterable<T>, rankOf: (candidate: T) => Rank): T[] {
  let best: T[] = [];
  let bestRank: Rank | undefined;
  for (const candidate of candidates) {
    const rank = rankOf(candidate);
    const order = bestRank === undefined ? -1 : compareRanks(rank, bestRank);
    if (order < 0) [best, bestRank] = [[candidate], rank];
    else if (order === 0) best.push(candidate);
  }
  return best;
}
