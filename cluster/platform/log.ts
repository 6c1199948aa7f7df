// The structured logging interface: a level, an event name and plain fields. Never log secrets or documents.

import type { Level } from "../../src/base/kernel/effect.js";

export type LogFields = Readonly<Record<string, unknown>>;
export type Log = (level: Level, event: string, fields?: LogFields) => void;

/** Discards all entries. */
export const silentLog: Log = () => undefined;
