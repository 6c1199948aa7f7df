// IPC messages between a benchmark and its load generator processes.

import type { ReadBack, RunOptions } from "./generator.js";
import type { PeerAddress } from "./peers/peer.js";
import type { Second } from "./second.js";

export type GeneratorCommand =
  | {
      readonly kind: "connect";
      readonly address: PeerAddress;
      readonly valueBytes: number;
      /** Request deadline; slower replies count as late. */
      readonly deadlineMs?: number;
    }
  | { readonly kind: "echo"; readonly url: string; readonly valueBytes: number }
  /** Inserts rows `from` to `to` - 1. With `isOwn`, they are exclusive to this process, which uses no others. */
  | { readonly kind: "load"; readonly from: number; readonly to: number; readonly isOwn?: true }
  | (RunOptions & {
      readonly kind: "run";
      /** Warm-up time before measurement. */
      readonly warmMs: number;
      /** If absent, runs until a `stop` message. */
      readonly runMs?: number;
    })
  | { readonly kind: "stop" }
  | { readonly kind: "readBack" };

/** Results for the requests sent during the measurement period. */
export interface Outcome {
  readonly seconds: readonly Second[];
  /** Failed operations, including those during warm-up. */
  readonly failed: number;
  readonly firstFailure?: string;
  readonly cpuMs: number;
}

export type Reply = { readonly id: number } & (
  | { readonly kind: "done" }
  | { readonly kind: "ran"; readonly outcome: Outcome }
  | ({ readonly kind: "readBack" } & ReadBack)
  | { readonly kind: "failed"; readonly why: string }
);
