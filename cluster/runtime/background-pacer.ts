// Paces background I/O, such as scrubbing. Tasks run immediately unless the event loop is busy, in which case they run
// at a low rate.

import { performance } from "node:perf_hooks";

const intervalMs = 100;
const maxUtilization = 0.3;

export class BackgroundPacer {
  /** This queue is bounded, because each caller waits for its task before it submits another. */
  private readonly waiting: (() => void)[] = [];
  private timer: NodeJS.Timeout | undefined;

  constructor(private readonly utilization: () => number = recentUtilization()) {}

  run(task: () => void): void {
    if (this.waiting.length === 0 && this.utilization() < maxUtilization) return task();
    this.waiting.push(task);
    this.timer ??= setTimeout(() => this.release(), intervalMs);
  }

  close(): void {
    clearTimeout(this.timer);
  }

  private release(): void {
    const due = this.waiting.splice(0, this.utilization() < maxUtilization ? this.waiting.length : 1);
    this.timer = this.waiting.length === 0 ? undefined : this.timer?.refresh();
    for (const task of due) task();
  }
}

/** Event loop utilisation includes time spent waiting for a core or for CPU quota. */
function recentUtilization(): () => number {
  let since = performance.eventLoopUtilization();
  let recent = 0;
  return () => {
    const { idle, active, utilization } = performance.eventLoopUtilization(since);
    if (idle + active >= intervalMs / 2) {
      since = performance.eventLoopUtilization();
      recent = utilization;
    }
    return recent;
  };
}
