// Tracks the transaction participants on one node that wait for storage allowance in one group's quota, and the
// leader's grants for them.

import { maxReportedParts, type PartAmount } from "./report.js";

type PartId = Pick<PartAmount, "transaction" | "fragment">;

/** A waiting participant is retried every few milliseconds. After this long without a retry, it has left its queue. */
const abandonedMs = 500;

export class WaitingParts {
  private readonly parts = new Map<string, { part: PartAmount; sinceMs: number; lastMs: number }>();
  private granted: readonly PartAmount[] = [];

  sinceMs(part: PartId): number | undefined {
    return this.parts.get(nameOf(part))?.sinceMs;
  }

  add(part: PartAmount, nowMs: number): void {
    this.parts.set(nameOf(part), { part, sinceMs: this.sinceMs(part) ?? nowMs, lastMs: nowMs });
  }

  remove(part: PartId): void {
    this.parts.delete(nameOf(part));
  }

  isGranted(part: PartAmount): boolean {
    return this.granted.some((one) => nameOf(one) === nameOf(part) && part.rows <= one.rows && part.bytes <= one.bytes);
  }

  /** Lists the longest-waiting participants. Unused grants lapse, because the leader decides again on every report. */
  report(): readonly PartAmount[] {
    this.granted = [];
    return [...this.parts.values()].slice(0, maxReportedParts).map(({ part }) => part);
  }

  hear(granted: readonly PartAmount[], askedAtMs: number): void {
    this.granted = granted;
    for (const [name, { lastMs }] of this.parts) if (askedAtMs - lastMs > abandonedMs) this.parts.delete(name);
  }
}

function nameOf({ transaction, fragment }: PartId): string {
  return `${transaction}/${fragment}`;
}
