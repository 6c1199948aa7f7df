// What the steps of one restore share.

import type { Hash } from "../../src/base/kernel/hash.js";
import type { Client } from "../client/index.js";
import type { RateLimiter } from "./rate-limit.js";
import type { RestoreCheckpoint } from "./restore-checkpoint.js";

export interface RestoreRun {
  readonly client: Client;
  readonly hash: Hash;
  readonly pace: RateLimiter | undefined;
  readonly signal: AbortSignal | undefined;
  readonly checkpoint?: RestoreCheckpoint | undefined;
  phase(what: string, totalRows: number): void;
  progress(rows: number): void;
  note(text: string): void;
}
