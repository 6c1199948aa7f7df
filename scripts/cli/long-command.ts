// Runs a command that may take hours: it shows the progress of each phase, and stops in order on Ctrl-C or SIGTERM.

import { FaultError } from "../../cluster/client/index.js";
import { fault } from "../../src/base/kernel/fault.js";
import { type Progress, startProgress } from "./progress.js";

export interface LongCommand {
  readonly signal: AbortSignal;
  /** Begins a phase, such as `rows written`. */
  onPhase(what: string, totalRows?: number): void;
  /** Adds to the rows of the current phase. */
  onProgress(rows: number): void;
}

/** `name` is a noun, such as `import`. */
export async function runLongCommand<T>(
  name: string,
  isShown: boolean,
  work: (command: LongCommand) => Promise<T>,
): Promise<T> {
  const stop = new AbortController();
  const interrupt = (): void => stop.abort(new FaultError(fault("NOT_POSSIBLE", `the ${name} was interrupted`)));
  let bar: Progress | undefined;
  let rows = 0;
  process.once("SIGINT", interrupt).once("SIGTERM", interrupt);
  try {
    // Loads the native string decoder, which short commands do without.
    await import("msgpackr");
    return await work({
      signal: stop.signal,
      onPhase(what, totalRows) {
        bar?.end();
        bar = startProgress(isShown, totalRows, what);
        rows = 0;
      },
      onProgress(more) {
        rows += more;
        bar?.update(rows, rows);
      },
    });
  } finally {
    bar?.end();
    process.removeListener("SIGINT", interrupt).removeListener("SIGTERM", interrupt);
  }
}
