// Decides which journals a pass leaves out, so that an unavailable table does not hold up the others. A stalled source
// keeps its cursor, and is probed in the background until it answers.

import type { JournalPosition } from "./catalog.js";

/** Longer than a failover. */
const stallAfterMs = 10_000;
const probeEveryMs = 1000;

interface Failure {
  /** When the first failed read began, on the monotonic clock. */
  readonly sinceMs: number;
  readonly reason: string;
  probeAtMs: number;
  isAnswering: boolean;
}

export class Stalls {
  private readonly failures = new WeakMap<JournalPosition, Failure>();

  /** `probe` resolves with whether the journal is worth reading again. */
  constructor(private readonly probe: (source: JournalPosition) => Promise<boolean>) {}

  /** Why the last read failed, if it did. */
  reasonOf(source: JournalPosition): string | undefined {
    return this.failures.get(source)?.reason;
  }

  /** Records a failed read that began at `startMs`. Returns whether the pass should go on without the source. */
  fail(source: JournalPosition, reason: string, startMs: number): boolean {
    const sinceMs = this.failures.get(source)?.sinceMs;
    this.failures.set(source, { sinceMs: sinceMs ?? startMs, reason, probeAtMs: 0, isAnswering: false });
    return source.stalledMs !== undefined || (sinceMs !== undefined && performance.now() >= sinceMs + stallAfterMs);
  }

  forget(source: JournalPosition): void {
    this.failures.delete(source);
  }

  /** Whether the next pass leaves the source out. Starts a probe if one is due. */
  skips(source: JournalPosition): boolean {
    const failure = this.failures.get(source);
    if (source.stalledMs === undefined || failure === undefined || failure.isAnswering) return false;
    if (performance.now() < failure.probeAtMs) return true;
    failure.probeAtMs = Number.POSITIVE_INFINITY;
    void this.probe(source).then((isAnswering) => {
      failure.isAnswering = isAnswering;
      failure.probeAtMs = performance.now() + probeEveryMs;
    });
    return true;
  }
}
