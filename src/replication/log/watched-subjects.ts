// Decides for which log subjects a node would notice that their stream has lost messages. Only their directories may
// stay cached when a subscription changes; reading the others again can transfer a whole shared subject.
// - A subject is watched while the node subscribes to it and to the subject of the stream's latest delivery, because a
//   new consumer detects truncation by fetching that delivery again.

/** Undefined for the whole stream. */
export type Filter = ReadonlySet<string> | undefined;

interface Watch {
  filter: Filter;
  latest: string | undefined;
}

export class WatchedSubjects {
  private readonly groups = new Map<number, Watch>();

  /** `retain` must drop what is cached for the subjects that `isKept` rejects. */
  constructor(private readonly retain: (isKept: (subject: string) => boolean) => void) {}

  /** Call with an empty filter when a subscription ends. */
  setFilter(group: number, filter: Filter): void {
    const watch = this.groups.get(group) ?? { filter: new Set<string>(), latest: undefined };
    this.dropUnwatched(group, watch);
    watch.filter = filter;
    this.groups.set(group, watch);
    this.dropUnwatched(group, watch);
  }

  /** A message that was queued before a change of the filter can be outside the new one. */
  delivered(subject: string): void {
    const group = groupOf(subject);
    const watch = this.groups.get(group);
    if (watch === undefined) return;
    watch.latest = subject;
    if (!matches(watch.filter, subject)) this.dropUnwatched(group, watch);
  }

  private dropUnwatched(group: number, { filter, latest }: Watch): void {
    const detectsLoss = latest !== undefined && matches(filter, latest);
    this.retain((subject) => groupOf(subject) !== group || (detectsLoss && matches(filter, subject)));
  }
}

function matches(filter: Filter, subject: string): boolean {
  return filter === undefined || filter.has(subject);
}

function groupOf(subject: string): number {
  const end = subject.lastIndexOf(".");
  return Number(subject.slice(subject.lastIndexOf(".", end - 1) + 1, end));
}
