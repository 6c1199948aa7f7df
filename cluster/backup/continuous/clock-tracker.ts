// Compares the times in the journal with this process's monotonic clock, converts them to backup time, and records the
// periods in which the cluster's clock ran steadily (`timeline.ts`). A pass that sees a jump belongs to no period.

import { limits } from "../../../src/base/config/limits.js";
import { clockJumpMs } from "../../../src/base/kernel/cluster-clock.js";
import { formatDuration } from "../../../src/base/text/duration.js";
import type { JournalPage } from "../../../src/data/fragment/journal.js";
import type { Catalog, Period } from "./catalog.js";

/** When a request was sent and answered, on the monotonic clock. */
export interface RoundTrip {
  readonly sentMs: number;
  readonly receivedMs: number;
}

const maxDrift = 0.01;
/** A record is dated before it is appended, so it can be older than a pass that did not see it. */
const maxAppendMs = limits.deadlineMs;

export class ClockTracker {
  /** Describes a jump, until a pass ends without one. */
  problem: string | undefined;
  private jump: string | undefined;
  private last: (RoundTrip & { readonly timeMs: number }) | undefined;
  private isFirstPass = true;
  /** The period that release 0.3 recorded without watching the clock. */
  private readonly inherited: Period | undefined;
  /** By fragment, the time of the last record in this pass. */
  private readonly recordsMs = new Map<number, number>();

  /** `passMs`: the time of the last pass of an earlier run, or 0. */
  constructor(
    private readonly catalog: Catalog,
    private passMs: number,
    private readonly warn: (text: string) => void,
  ) {
    if (catalog.periods === undefined && passMs > 0)
      this.inherited = { fromMs: catalog.oldestMs, toMs: passMs, offsetMs: 0, isObserved: true };
    catalog.periods ??= this.inherited === undefined ? [] : [this.inherited];
  }

  /** Whether the clock has run steadily since a backup time. */
  isSteadySince(timeMs: number): boolean {
    return this.jump === undefined && this.catalog.steadyFromMs <= timeMs;
  }

  /** Converts a time that the cluster's clock showed during a round trip. */
  read(clockMs: number, trip: RoundTrip): number {
    const jumpMs = Math.round(this.jumpTo(clockMs + this.catalog.offsetMs, trip));
    if (jumpMs !== 0) {
      this.catalog.offsetMs -= jumpMs;
      this.jump ??= `the cluster's clock jumped ${jumpMs > 0 ? "forward" : "back"} by ${formatDuration(Math.abs(jumpMs))}`;
      if (this.last === undefined && this.inherited !== undefined) this.inherited.isObserved = false;
    }
    this.last = { ...trip, timeMs: clockMs + this.catalog.offsetMs };
    return this.last.timeMs;
  }

  /** Converts a page of a log whose end was last read at `sinceMs`. */
  convert(page: JournalPage, trip: RoundTrip, sinceMs: number): JournalPage {
    const timeMs = this.read(page.timeMs, trip);
    const convert = (clockMs: number | null) =>
      clockMs === null ? null : this.date(page.fragment, clockMs, sinceMs, timeMs);
    const createdMs = convert(page.createdMs);
    return {
      ...page,
      timeMs,
      createdMs,
      entries: page.entries.map((entry) => ({ ...entry, timeMs: convert(entry.timeMs) })),
    };
  }

  /** `latestMs`: no write that has been read gets a later time. */
  endPass(passMs: number, latestMs: number): void {
    const { catalog, jump } = this;
    if (jump !== undefined) catalog.steadyFromMs = latestMs + 1;
    if (jump !== undefined && this.problem === undefined)
      this.warn(`${jump}; times that it skips or repeats cannot be restored`);
    const fromMs = Math.max(this.passMs || passMs, catalog.steadyFromMs);
    const isObserved = !this.isFirstPass || passMs - fromMs <= clockJumpMs;
    if (fromMs <= passMs) this.add({ fromMs, toMs: passMs, offsetMs: catalog.offsetMs, isObserved });
    this.problem = jump;
    this.jump = undefined;
    this.passMs = passMs;
    this.isFirstPass = false;
    this.recordsMs.clear();
  }

  /** Returns 0 if the time is plausible. After a stop, any later time is. */
  private jumpTo(timeMs: number, { sentMs, receivedMs }: RoundTrip): number {
    const { last, passMs } = this;
    if (last === undefined) return timeMs < passMs - clockJumpMs ? timeMs - passMs : 0;
    const [minMs, maxMs] = [sentMs - last.receivedMs, receivedMs - last.sentMs];
    const marginMs = clockJumpMs + maxDrift * maxMs;
    const passedMs = timeMs - last.timeMs;
    return minMs - marginMs <= passedMs && passedMs <= maxMs + marginMs ? 0 : passedMs - (receivedMs - last.receivedMs);
  }

  /** Records reveal a jump that was corrected before the backup could see it. */
  private date(fragment: number, clockMs: number, sinceMs: number, readMs: number): number {
    const { catalog, recordsMs } = this;
    const timeMs = clockMs + catalog.offsetMs;
    const earliestMs = Math.max(sinceMs - maxAppendMs, (recordsMs.get(fragment) ?? 0) - clockJumpMs);
    if (earliestMs <= timeMs && timeMs <= readMs + clockJumpMs) {
      recordsMs.set(fragment, Math.max(timeMs, sinceMs));
      return timeMs;
    }
    this.jump ??= "the log shows that the cluster's clock jumped";
    catalog.periods = catalog.periods?.filter(
      ({ fromMs, toMs, offsetMs, isObserved }) =>
        isObserved || clockMs + offsetMs < fromMs || toMs < clockMs + offsetMs,
    );
    return readMs;
  }

  private add(period: Period): void {
    const last = this.catalog.periods?.at(-1);
    if (last?.toMs === period.fromMs && last.isObserved && period.isObserved) last.toMs = period.toMs;
    else this.catalog.periods?.push(period);
  }
}
