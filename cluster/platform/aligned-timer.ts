// Aligns periodic timers to multiples of their period on the wall clock. Waking an idle process costs more than the
// work that it then does, so timers that fire together, also in different processes, are much cheaper.

/** A timer may fire this much before its time. */
const earlyMs = 2;
/** A period is shortened by at most a quarter, so a timer is aligned after at most four periods. */
const minShare = 0.75;

/** The delay until a periodic timer fires next. Whatever the clock does, it is at most `periodMs` plus 2 ms. */
export function alignedDelayMs(periodMs: number, wallMs: number = Date.now()): number {
  return Math.max(minShare * periodMs, periodMs + earlyMs - ((wallMs + earlyMs) % periodMs));
}

/** The delay until the first multiple of `periodMs` that is more than `minMs` away. */
export function alignedAfterMs(minMs: number, periodMs: number, wallMs: number = Date.now()): number {
  return minMs + periodMs - ((wallMs + minMs) % periodMs);
}

/** The delay until the last multiple of `periodMs` within `maxMs`; undefined if there is none. */
export function alignedBeforeMs(maxMs: number, periodMs: number, wallMs: number = Date.now()): number | undefined {
  const delayMs = maxMs - ((wallMs + maxMs) % periodMs);
  return delayMs > earlyMs ? delayMs : undefined;
}

/** Like `setInterval`, but does not keep the process alive. Returns a function that cancels the timer. */
export function repeatAligned(periodMs: number, work: () => void): () => void {
  let timer: NodeJS.Timeout;
  function arm(): void {
    timer = setTimeout(() => {
      arm();
      work();
    }, alignedDelayMs(periodMs)).unref();
  }
  arm();
  return () => clearTimeout(timer);
}
