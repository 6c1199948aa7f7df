// Caches forecasts on disk between backtests. They dominate the running time and do not depend on the policy.
// - A file's name is a hash of all inputs: the values, the grid, the calendar and the forecasting code.
// - After any file error, the forecasts are recomputed.
// - The folder is per user and bounded in size, with LRU eviction.

import { createHash, type Hash } from "node:crypto";
import { lstat, mkdir, readdir, readFile, rename, rm, utimes, writeFile } from "node:fs/promises";
import { tmpdir, userInfo } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { SeriesCalendar } from "../../actors/backtest/demand.js";
import { type ForecastColumns, forecastSteps } from "../../actors/backtest/recorded-forecasts.js";

export interface ForecastFiles {
  /** Fills the columns from the cache. Returns false on a miss. */
  recall(into: ForecastColumns): Promise<boolean>;
  keep(said: ForecastColumns): Promise<void>;
}

const maxBytes = 512 * 2 ** 20;
const ownFolder = join(tmpdir(), `foreshard-backtest-${userInfo().uid}`);

export async function forecastFilesOf(
  values: Float64Array,
  intervalMs: number,
  folder = ownFolder,
  dated?: SeriesCalendar,
): Promise<ForecastFiles> {
  const hash = createHash("sha256").update(
    `${intervalMs} ${forecastSteps} ${process.version} ${JSON.stringify(dated)} `,
  );
  await addCode(hash);
  const path = join(folder, `${hash.update(bytesOf(values)).digest("hex").slice(0, 40)}.said`);
  return {
    async recall(into) {
      const kept = await readFile(path).catch(() => undefined);
      const columns = columnsOf(into);
      if (kept === undefined || kept.length !== columns.reduce((sum, { length }) => sum + length, 0)) return false;
      let from = 0;
      for (const column of columns) {
        column.set(kept.subarray(from, from + column.length));
        from += column.length;
      }
      const now = new Date();
      await utimes(path, now, now).catch(() => undefined);
      return true;
    },
    async keep(said) {
      try {
        await mkdir(folder, { recursive: true, mode: 0o700 });
        const { uid } = await lstat(folder);
        if (uid !== userInfo().uid) return;
        const temporary = `${path}.${process.pid}`;
        await writeFile(temporary, Buffer.concat(columnsOf(said)), { mode: 0o600 });
        await rename(temporary, path);
        await prune(folder);
      } catch {
        // A full disk or a read-only folder only means that the next backtest recomputes.
      }
    },
  };
}

/** Hashes the installed forecasting code, since other versions give other results. */
async function addCode(hash: Hash): Promise<void> {
  const folder = fileURLToPath(new URL("../../src/prediction/forecast", import.meta.url));
  const files = (await readdir(folder, { recursive: true })).filter((name) => name.endsWith(".js")).sort();
  for (const name of files) hash.update(await readFile(join(folder, name)));
}

async function prune(folder: string): Promise<void> {
  const names = await readdir(folder);
  const files = await Promise.all(
    names.map(async (name) => {
      const path = join(folder, name);
      const { size, mtimeMs } = await lstat(path);
      return { path, size, mtimeMs };
    }),
  );
  let sum = 0;
  for (const { path, size } of files.sort((one, other) => other.mtimeMs - one.mtimeMs)) {
    sum += size;
    if (sum > maxBytes) await rm(path, { force: true });
  }
}

function columnsOf({ rows, ranks, records }: ForecastColumns): Uint8Array[] {
  return [bytesOf(rows), ranks, bytesOf(records)];
}

function bytesOf({ buffer, byteOffset, byteLength }: Float32Array | Float64Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset, byteLength);
}
