// Availability for each second, as lines of characters. A call belongs to the second in which it was sent.

/** Calls that take longer count as unavailability. */
export const slowMs = 1000;

export const legend =
  `Each character is a second. ".": all calls took under ${slowMs / 1000} s; a digit: tenths of them that took longer; ` +
  '"#": all did; "X": a call failed. "=" is the fault, and "E" a new leader of a JetStream stream.';

export interface TimedCall {
  readonly sentMs: number;
  readonly tookMs: number;
  readonly hasFailed: boolean;
}

export function availabilityLine(calls: readonly TimedCall[], fromMs: number, seconds: number): string {
  return Array.from({ length: seconds }, (_, second) => {
    const sent = calls.filter(({ sentMs }) => secondOf(sentMs, fromMs) === second);
    const slow = sent.filter(({ tookMs }) => tookMs > slowMs).length;
    if (sent.some(({ hasFailed }) => hasFailed)) return "X";
    if (slow === 0) return sent.length === 0 ? " " : ".";
    return slow === sent.length ? "#" : String(Math.min(9, Math.ceil((10 * slow) / sent.length)));
  }).join("");
}

/** Puts `mark` at each second that contains one of the times. */
export function eventLine(timesMs: readonly number[], mark: string, fromMs: number, seconds: number): string {
  const marked = new Set(timesMs.map((atMs) => secondOf(atMs, fromMs)));
  return Array.from({ length: seconds }, (_, second) => (marked.has(second) ? mark : " ")).join("");
}

/** How long after `fromMs` the last slow call that was sent before `toMs` returned; 0 if there was none. */
export function disturbedMs(calls: readonly TimedCall[], fromMs: number, toMs: number): number {
  const slow = calls.filter(({ sentMs, tookMs }) => tookMs > slowMs && sentMs >= fromMs && sentMs < toMs);
  return Math.max(0, ...slow.map(({ sentMs, tookMs }) => sentMs + tookMs - fromMs));
}

function secondOf(atMs: number, fromMs: number): number {
  return Math.floor((atMs - fromMs) / 1000);
}
