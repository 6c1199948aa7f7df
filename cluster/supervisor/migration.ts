// Migrates a data folder to the current format, one version at a time.
// - A newer format, or an older one without a migration path, is rejected before any change.
// - The version in `foreshard.json` is raised atomically after each step; after a crash the next start resumes there.
// - A step may therefore be repeated and must be idempotent.

import * as z from "zod";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { writePrivate } from "../nats-server/credentials.js";

export type FolderContent = Readonly<Record<string, unknown>>;

/** One step: from `from` to `from + 1`. */
export interface Migration {
  readonly from: number;
  /** Description for messages, such as "log groups get names". */
  readonly what: string;
  /** Migrates `path` and returns the new `foreshard.json` without `format`. If it throws, the version is unchanged. */
  run(path: string, content: FolderContent): Promise<FolderContent>;
}

export interface MigrationOptions {
  readonly path: string;
  /** Path of the folder's `foreshard.json`; `content` is its parsed value. */
  readonly file: string;
  readonly content: unknown;
  /** The target format. */
  readonly format: number;
  readonly migrations: readonly Migration[];
}

const versioned = z.looseObject({ format: z.int() });

/**
 * Returns the file's content in the target format, or DATA_DIR if migration is impossible. Content without a format
 * version is returned unchanged for the caller to validate.
 */
export async function migrate({ path, file, content, format, migrations }: MigrationOptions): Promise<Result<unknown>> {
  const found = versioned.safeParse(content);
  if (!found.success || found.data.format === format) return ok(content);
  const steps = migrationPath(found.data.format, format, migrations);
  if (steps === undefined) return otherFormat(path, found.data.format, format);
  let held: FolderContent = found.data;
  for (const step of steps) {
    try {
      held = { ...(await step.run(path, held)), format: step.from + 1 };
      await writePrivate(file, `${JSON.stringify(held, null, 2)}\n`);
    } catch (error) {
      return stepFailed(path, step, error);
    }
  }
  return ok(held);
}

/** Returns undefined for a downgrade or if a step is missing. */
function migrationPath(from: number, to: number, migrations: readonly Migration[]): readonly Migration[] | undefined {
  if (from > to) return undefined;
  const steps: Migration[] = [];
  for (let at = from; at < to; at++) {
    const step = migrations.find((known) => known.from === at);
    if (step === undefined) return undefined;
    steps.push(step);
  }
  return steps;
}

function otherFormat(path: string, format: number, reads: number): Result<never> {
  const advice = format > reads ? "use the newer foreshard that made it" : "use the older foreshard that made it";
  return fail(
    "DATA_DIR",
    `the data folder ${path} has format ${format}, this version reads format ${reads}: ${advice}, or name another folder with --data-dir`,
    { format },
  );
}

function stepFailed(path: string, { from, what }: Migration, error: unknown): Result<never> {
  const why = error instanceof Error ? error.message : String(error);
  return fail(
    "DATA_DIR",
    `the data folder ${path} stays at format ${from}, the step to ${from + 1} (${what}) failed: ${why}; fix the cause and start again`,
    { format: from },
  );
}
