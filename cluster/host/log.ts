// Writes a host's log as JSON lines to stderr or a file.
// - Write errors, such as a full disk, are not fatal: lines are buffered up to `waitingBytes` and then dropped.

import pino from "pino";
import type { Level } from "../../src/base/kernel/effect.js";
import type { Log } from "../platform/log.js";

export interface LogSpec {
  readonly level: Level;
  /** Log file path. Default: stderr. */
  readonly file?: string;
}

export type OpenLog = Log & {
  /** Closes the file. Later lines are dropped. */
  close(): void;
};

const waitingBytes = 1024 * 1024;

export function openLog(spec: LogSpec, common: Readonly<Record<string, string>>): OpenLog {
  const destination =
    spec.file === undefined
      ? pino.destination({ fd: 2, sync: true, maxLength: waitingBytes })
      : pino.destination({ dest: spec.file, mkdir: true, sync: true, append: true, maxLength: waitingBytes });
  destination.on("error", () => undefined);
  const logger = pino({ level: spec.level, base: common, timestamp: pino.stdTimeFunctions.isoTime }, destination);
  const log: Log = (level, event, fields) => logger[level]({ event, ...fields });
  function close(): void {
    if (spec.file === undefined) return;
    logger.level = "silent";
    destination.destroy();
  }
  return Object.assign(log, { close });
}
