// `clearTimeout` leaves the event loop's own timer armed, so an idle thread still wakes up at the cancelled time.
// Node rearms that timer only after running a callback, which costs a fraction of that wake-up if it is done at once.

/** A thread that cancels more often is busy, and will be awake anyway. */
const maxRearms = 4;
const windowMs = 400;

let rearms = 0;
let windowEndMs = 0;
let isRearming = false;

export function cancelTimer(timer: NodeJS.Timeout): void {
  clearTimeout(timer);
  if (isRearming) return;
  const nowMs = performance.now();
  if (nowMs >= windowEndMs) [rearms, windowEndMs] = [0, nowMs + windowMs];
  if (++rearms > maxRearms) return;
  isRearming = true;
  setTimeout(() => {
    isRearming = false;
  }, 1).unref();
}
