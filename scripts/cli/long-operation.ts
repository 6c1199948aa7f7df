// Runs a command that may take hours: reports its progress on stderr, and lets Ctrl-C end it in an orderly way.

import type { LongOperation } from "../../cluster/client/index.js";
import { note } from "./output.js";

/** As a shell reports a process that SIGINT has ended. */
const interruptedExitCode = 130;
/** npm forwards the SIGINT that the terminal has already sent. A later one ends the process at once. */
const repeatMs = 500;
const terminalEveryMs = 1000;
const lineEveryMs = 5000;

/** After Ctrl-C, prints `consequence` and returns undefined, unless `work` finishes all the same. */
export async function interruptible<T>(
  consequence: string,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  const stop = new AbortController();
  let firstMs: number | undefined;
  const interrupt = (): void => {
    firstMs ??= performance.now();
    if (performance.now() - firstMs > repeatMs) process.exit(interruptedExitCode);
    stop.abort();
  };
  process.on("SIGINT", interrupt);
  try {
    return await work(stop.signal);
  } catch (error) {
    if (!stop.signal.aborted || error !== stop.signal.reason) throw error;
    note(`interrupted; ${consequence}`);
    process.exitCode = interruptedExitCode;
    return undefined;
  } finally {
    process.off("SIGINT", interrupt);
  }
}

export interface RowCounter extends Required<Pick<LongOperation, "onProgress">> {
  /** Erases the count from a terminal. Call it before any other output. */
  clear(): void;
}

/** Shows nothing for an operation that ends quickly. `what` follows the number, as in "rows read". */
export function countRows(shown: boolean, what: string): RowCounter {
  const { stderr } = process;
  const startedMs = performance.now();
  let printedMs = startedMs;
  let isVisible = false;
  const clear = (): void => {
    if (isVisible) stderr.write("\r\u001b[K");
    isVisible = false;
  };
  return {
    clear,
    onProgress({ rows }) {
      const nowMs = performance.now();
      if (!shown || nowMs - printedMs < (stderr.isTTY ? terminalEveryMs : lineEveryMs)) return;
      printedMs = nowMs;
      clear();
      isVisible = stderr.isTTY === true;
      stderr.write(
        `${rows} ${what}, ${Math.round((1000 * rows) / (nowMs - startedMs))} rows/s${isVisible ? "" : "\n"}`,
      );
    },
  };
}
