// Parses a point in time on the command line.

import type { Command } from "commander";
import { readCatalog } from "../../cluster/backup/continuous/catalog.js";
import { timeText } from "../../cluster/backup/continuous/coverage.js";
import { clockTimeOf } from "../../cluster/backup/continuous/timeline.js";
import { clockJumpMs } from "../../src/base/kernel/cluster-clock.js";
import { readDuration } from "../../src/base/text/duration.js";
import { readInstant } from "../../src/data/table/instant.js";
import { UsageError } from "./failure.js";

export const atHelp = "for a continuous backup: a time such as 2026-03-01T09:30:00Z or '10m ago' (default: the latest)";

/** The basic format of ISO 8601, which has no separators. */
const basic = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)?(?!\d)/i;

/** Accepts ISO 8601 (local time if it has no zone), seconds or milliseconds since 1970, `now` and `DURATION ago`. */
export function pastTime(name: string): (text: string) => number {
  return (text) => {
    const timeMs = readTime(text.trim());
    if (Number.isFinite(timeMs) && timeMs >= 0) return Math.floor(timeMs);
    throw new UsageError(
      `${name} must be a time such as 2026-03-01T09:30:00Z, '10m ago', now, or seconds since 1970, not ${JSON.stringify(text)}`,
    );
  };
}

function readTime(text: string): number {
  if (text === "now") return Date.now();
  if (text.endsWith(" ago")) return Date.now() - readDuration(text.slice(0, -" ago".length));
  if (/^\d{12,14}$/.test(text)) return Number(text);
  const [, seconds, fraction = ""] = /^(\d{10})(?:\.(\d+))?$/.exec(text) ?? [];
  if (seconds !== undefined) return Number(seconds + fraction.padEnd(3, "0").slice(0, 3));
  const extended = text.replace(
    basic,
    (_, year, month, day, hour, minute, second = "00") => `${year}-${month}-${day}T${hour}:${minute}:${second}`,
  );
  // A date alone could mean the beginning or the end of that day.
  const reading = extended.includes(":") ? readInstant(extended) : undefined;
  if (reading === undefined) return Number.NaN;
  return reading.zoned ? reading.instant.getTime() : Date.parse(reading.instant.toISOString().slice(0, -1));
}

/** Makes a command with `--from` and `--at` reject a relative time if this machine's clock is behind the backup. */
export function withClockCheck(command: Command): Command {
  let isRelative = false;
  command.on("option:at", (text: string) => {
    isRelative = /(now|ago)\s*$/.test(text);
  });
  return command.hook("preAction", async () => {
    const catalog = isRelative ? await readCatalog(command.opts().from).catch(() => undefined) : undefined;
    const endMs = catalog === undefined ? 0 : clockTimeOf(catalog, catalog.coveredMs);
    if (endMs > Date.now() + clockJumpMs)
      throw new UsageError(
        `the backup ends at ${timeText(endMs)}, but this machine's clock shows ${timeText(Date.now())}: give --at an absolute time`,
      );
  });
}
