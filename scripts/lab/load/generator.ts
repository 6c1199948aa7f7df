// Generates load for any benchmarked system and reports each outcome. If the generator has exclusive rows, it keeps at
// most one write per row in flight, so that the final values can be verified.

import { setTimeout as pause } from "node:timers/promises";
import type { FaultError } from "../../../cluster/client/index.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { closedLoop, forEachOf, openLoop } from "../live/loops.js";
import { keyDraw, keyOf } from "./keys.js";
import { pacedLoop } from "./paced-loop.js";
import { type Caller, NoAnswer } from "./peers/peer.js";
import { type Operation, scanRows, type Workload, wideRows } from "./workloads.js";

export interface RunOptions {
  readonly workload: Workload;
  /** Number of closed-loop clients. */
  readonly callers: number;
  /** Open-loop request rate. If absent, the generator runs a closed loop. */
  readonly perSecond?: number;
  /** Spaces open-loop requests evenly instead of sending them on a 1 ms timer. For a few thousand per second. */
  readonly isPaced?: boolean;
  /** Pause of a caller between two operations. */
  readonly thinkMs?: number;
  /** Row count of the table. A generator with exclusive rows uses only those. */
  readonly rows: number;
  readonly seed: number;
  /** This process's index and the process count, which keep inserted keys distinct. */
  readonly process?: number;
  readonly processes?: number;
}

/** `refused`: not executed. `late`: unknown outcome or missed deadline. `silent`: no reply. `wrong`: other faults. */
export type Ending = "ok" | "refused" | "late" | "silent" | "wrong";

export interface Answer {
  readonly client: number;
  readonly isWrite: boolean;
  /** The intended send time, on the monotonic clock. */
  readonly askedMs: number;
  readonly endedMs: number;
  readonly ending: Ending;
  readonly why?: string;
}

export interface ReadBack {
  readonly rows: number;
  /** Rows whose value is older than the last acknowledged write, or was never written. */
  readonly lost: number;
  readonly unread: number;
  /** Number of acknowledged writes. */
  readonly acknowledged: number;
}

/** Sequence numbers of a row's last submitted and last acknowledged writes. */
interface OwnRow {
  readonly key: string;
  asked: number;
  acknowledged: number;
  isBusy: boolean;
}

const loaders = 64;
const readers = 8;
const maxTries = 100;

export class Generator {
  private readonly own: OwnRow[] = [];
  private readonly filler: string;
  private acknowledged = 0;

  /** `callers`: connections that the clients share. */
  constructor(
    private readonly callers: readonly Caller[],
    private readonly valueBytes: number,
    private readonly deadlineMs = Number.POSITIVE_INFINITY,
  ) {
    this.filler = ".".padEnd(valueBytes, "abcdefghijklmnopqrstuvwxyz0123456789");
  }

  /** Inserts rows `from` to `to` - 1. `isOwn` marks them as exclusive to this generator. */
  async load(from: number, to: number, isOwn: boolean): Promise<void> {
    await forEachOf(to - from, loaders, async (at) => {
      const key = keyOf(from + at);
      await withRetries(() => this.caller(at).insert(key, this.textOf(0)));
      if (isOwn) this.own[at] = { key, asked: 0, acknowledged: 0, isBusy: false };
    });
  }

  /** Runs until `shouldContinue` returns false and all requests have completed. */
  async run(options: RunOptions, shouldContinue: () => boolean, onAnswer: (answer: Answer) => void): Promise<void> {
    const { workload, callers, perSecond, thinkMs = 0, process = 0, processes = 1 } = options;
    const random = seededRandom(options.seed);
    const keys = keyDraw(workload.distribution, random.fork("keys"), this.own.length || options.rows);
    const choices = random.fork("choices");
    const shares = Object.entries(workload.mix) as [Operation, number][];
    let inserted = 0;
    const choose = (): Operation => {
      let left = choices.next();
      for (const [operation, share] of shares) {
        left -= share;
        if (left < 0) return operation;
      }
      return shares[0]?.[0] ?? "get";
    };
    const ask = (caller: Caller, operation: Operation): Promise<unknown> => {
      if (operation === "insert") {
        const key = keyOf(options.rows + inserted++ * processes + process);
        return caller.insert(key, this.textOf(options.seed));
      }
      const index = keys.next(options.rows);
      if (operation === "rows") return wide(caller, index, options.rows);
      const key = keyOf(index);
      if (operation === "putTwo") {
        const other = keys.next(options.rows);
        const both = [key, keyOf(other === index ? (index + 1) % options.rows : other)] as const;
        return (
          caller.putTwo?.(both, this.textOf(options.seed)) ??
          Promise.reject(new Error("this system does not support transactions"))
        );
      }
      if (operation === "put") return caller.put(key, this.textOf(options.seed));
      if (operation === "scan") return scan(caller, key);
      return this.get(caller, key, operation === "readModifyWrite" ? this.textOf(options.seed) : undefined);
    };
    const one = async (client: number, askedMs = performance.now()): Promise<void> => {
      const operation = choose();
      const caller = this.caller(client);
      const row = this.own[this.own.length === 0 ? 0 : keys.next(this.own.length)];
      const isWrite = operation !== "get" && operation !== "scan" && operation !== "rows" && row?.isBusy !== true;
      const end = (ending: Ending, why?: string): void =>
        onAnswer({
          client,
          isWrite,
          askedMs,
          endedMs: performance.now(),
          ending,
          ...(why === undefined ? {} : { why }),
        });
      try {
        if (row === undefined) await ask(caller, operation);
        else await (isWrite ? this.write(caller, row) : this.get(caller, row.key));
        end(performance.now() - askedMs > this.deadlineMs ? "late" : "ok");
      } catch (error) {
        end(endingOf(error), isFault(error) ? `${error.code}: ${error.message}` : String(error));
      }
      if (thinkMs > 0) await pause(thinkMs);
    };
    if (perSecond === undefined) await closedLoop(callers, shouldContinue, one);
    else {
      let asked = 0;
      const loop = options.isPaced === true ? pacedLoop : openLoop;
      await loop(perSecond, shouldContinue, (dueMs) => one(asked++, dueMs));
    }
  }

  /** Verifies all exclusive rows. */
  async readBack(): Promise<ReadBack> {
    const sum = { rows: this.own.length, lost: 0, unread: 0, acknowledged: this.acknowledged };
    await forEachOf(this.own.length, readers, async (at) => {
      const row = this.own[at];
      if (row === undefined) return;
      try {
        const text = await withRetries(() => this.caller(at).get(row.key));
        const held = text === undefined ? -1 : Number.parseInt(text, 36);
        if (!(held >= row.acknowledged && held <= row.asked)) sum.lost++;
      } catch {
        sum.unread++;
      }
    });
    return sum;
  }

  private async write(caller: Caller, row: OwnRow): Promise<void> {
    row.isBusy = true;
    const n = ++row.asked;
    try {
      await caller.put(row.key, this.textOf(n));
      row.acknowledged = n;
      this.acknowledged++;
    } finally {
      row.isBusy = false;
    }
  }

  private async get(caller: Caller, key: string, next?: string): Promise<void> {
    const found = await caller.get(key);
    mustBe(found?.length === this.valueBytes, `${key} has ${found?.length ?? "no"} bytes`);
    if (next !== undefined) await caller.put(key, next);
  }

  private caller(client: number): Caller {
    const caller = this.callers[client % this.callers.length];
    if (caller === undefined) throw new Error("not connected");
    return caller;
  }

  /** A fixed-length ASCII value that starts with `n` in base 36. */
  private textOf(n: number): string {
    return (n.toString(36) + this.filler).slice(0, this.valueBytes);
  }
}

/** Compares the name, because the library of another build has its own class. */
function isFault(error: unknown): error is FaultError {
  return error instanceof Error && error.name === "FaultError";
}

function endingOf(error: unknown): Ending {
  if (error instanceof NoAnswer) return "silent";
  if (!isFault(error)) return "wrong";
  if (error.code === "OVERLOADED" || error.code === "UNAVAILABLE") return "refused";
  return error.code === "DEADLINE_EXCEEDED" || error.code === "UNKNOWN_OUTCOME" ? "late" : "wrong";
}

/** Retries with backoff, because a busy cluster may reject requests. */
async function withRetries<T>(work: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++)
    try {
      return await work();
    } catch (error) {
      if (tries === maxTries || endingOf(error) === "wrong") throw error;
      await pause(Math.min(20 * tries, 500));
    }
}

async function scan(caller: Caller, key: string): Promise<void> {
  mustBe((await caller.scan(key, scanRows)) > 0, `a scan from ${key} found nothing`);
}

/** Reads a run of consecutive rows, moving the start back if too few rows follow. */
async function wide(caller: Caller, drawn: number, rows: number): Promise<void> {
  const count = Math.min(wideRows, rows);
  const from = Math.min(drawn, rows - count);
  const received = await caller.rows(Array.from({ length: count }, (_, at) => keyOf(from + at)));
  mustBe(received === count, `received ${received} of ${count} rows`);
}

function mustBe(is: boolean, what: string): void {
  if (!is) throw new Error(what);
}
