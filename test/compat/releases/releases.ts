// The earlier releases that must keep working, with their sample applications and fixtures.

import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { Client } from "../../../cluster/index.js";
import * as program01 from "./program-0.1.js";
import * as program02 from "./program-0.2.js";
import * as program03 from "./program-0.3.js";
import * as program04 from "./program-0.4.js";

export interface Program {
  /** Creates tables and rows. The full backup is taken afterwards. */
  write(db: Client): Promise<void>;
  /** Changes rows. The incremental backup is taken afterwards. */
  modify(db: Client): Promise<void>;
  /** Checks the result of `write` and `modify`. It also writes, so it can run only once. */
  verify(db: Client): Promise<void>;
  /** Creates the state that only a data folder contains, such as users. */
  writeSettings(db: Client): Promise<void>;
  verifySettings(db: Client): Promise<void>;
}

export const allPrograms: readonly Program[] = [program01, program02, program03, program04];
export const releases: Readonly<Record<string, readonly Program[]>> = {
  "0.1": [program01],
  "0.2": [program01, program02],
  "0.3": [program01, program02, program03],
  "0.4": [program01, program02, program03, program04],
};

export const root = fileURLToPath(new URL("../../../../", import.meta.url));
export const run = promisify(execFile);

export function fixturePath(release: string, file: "surface.txt" | "stored.tar.gz"): string {
  return join(root, "test/compat/fixtures", release, file);
}

export async function runStep(programs: readonly Program[], step: keyof Program, db: Client): Promise<void> {
  for (const program of programs) await program[step](db);
}

/** Runs the `foreshard` command of a built checkout. */
export async function runCommand(checkout: string, url: string, args: readonly string[], cwd: string): Promise<string> {
  const program = join(checkout, "dist/scripts/foreshard.js");
  return (await run(process.execPath, [program, ...args, "--url", url], { cwd })).stdout;
}
