// Releases a test run's processes, folders and connections in reverse order, however the run ends.
// - Each action runs once.
// - SIGINT, SIGTERM and a closed output pipe (`| head`) trigger cleanup and exit with the signal's exit code.

import { inspect } from "node:util";

export type Undo = () => Promise<unknown> | unknown;

export interface Cleanup {
  /** Registers an action. Returns a function that runs it early. */
  later(undo: Undo): Undo;
  all(): Promise<void>;
  hasStarted(): boolean;
}

const exitCodes = { SIGINT: 130, SIGTERM: 143, SIGPIPE: 141 } as const;

export function createCleanup(): Cleanup {
  let undos: Undo[] = [];
  let ending: Promise<void> | undefined;

  async function undoAll(): Promise<void> {
    for (let undo = undos.pop(); undo !== undefined; undo = undos.pop()) await attempt(undo);
  }
  return {
    later(undo) {
      undos.push(undo);
      return async () => {
        if (!undos.includes(undo)) return;
        undos = undos.filter((other) => other !== undo);
        await undo();
      };
    },
    hasStarted: () => ending !== undefined,
    all() {
      ending ??= undoAll();
      return ending;
    },
  };
}

/** Runs `work` with its own cleanup, which also runs if `parent` is cleaned up first. */
export async function withCleanup<T>(parent: Cleanup, work: (cleanup: Cleanup) => Promise<T>): Promise<T> {
  if (parent.hasStarted()) throw new Error("the run was interrupted");
  const cleanup = createCleanup();
  parent.later(cleanup.all);
  try {
    return await work(cleanup);
  } finally {
    await cleanup.all();
  }
}

/** Runs a test, cleans up, and exits with 0 if the test passed. */
export async function runTrial(trial: (cleanup: Cleanup) => Promise<boolean>): Promise<void> {
  const cleanup = createCleanup();
  for (const name of ["SIGINT", "SIGTERM"] as const) {
    // Under npm a signal arrives twice, because npm forwards it. The second must not interrupt the cleanup.
    process.on(name, () => {
      if (!cleanup.hasStarted()) process.stderr.write(`\n${name}: cleaning up\n`);
      void cleanup.all().then(() => process.exit(exitCodes[name]));
    });
  }
  for (const stream of [process.stdout, process.stderr])
    stream.on("error", () => void cleanup.all().then(() => process.exit(exitCodes.SIGPIPE)));
  // Clusters run in their own process groups, so a crash would leave them running.
  let hasCrashed = false;
  process.on("uncaughtException", (error) => {
    hasCrashed = true;
    process.stderr.write(`the run failed: ${inspect(error)}\n`);
    void cleanup.all().then(() => process.exit(1));
  });
  let passed = false;
  try {
    passed = await trial(cleanup);
  } catch (error) {
    process.stderr.write(`the run failed: ${error instanceof Error ? error.message : String(error)}\n`);
  } finally {
    await cleanup.all();
  }
  process.exit(passed && !hasCrashed ? 0 : 1);
}

async function attempt(undo: Undo): Promise<void> {
  try {
    await undo();
  } catch (error) {
    process.stderr.write(`clean-up: ${error instanceof Error ? error.message : String(error)}\n`);
  }
}
