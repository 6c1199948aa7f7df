// A closed-loop load of gets or puts through the client library. It shares the machine with the cluster, so a caller
// does nothing per request but choose a key and count the reply.

import { setTimeout as sleep } from "node:timers/promises";
import { type Client, FaultError } from "../../../cluster/client/index.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { document, tableName } from "../capacity/requests.js";
import { rows } from "../capacity/testbed.js";
import { keyOf } from "../load/keys.js";

export type Operation = "get" | "put";

export class Tally {
  succeeded = 0;
  /** Failed requests by error code. */
  readonly errors: Record<string, number> = {};

  countError(code: string, count = 1): void {
    this.errors[code] = (this.errors[code] ?? 0) + count;
  }
}

export class ClosedLoop {
  private readonly keys = Array.from({ length: rows }, (_, row) => keyOf(row));
  private readonly random = seededRandom(1);

  constructor(
    private readonly client: Client,
    private readonly callers: number,
    private readonly tally: Tally,
  ) {}

  /** Keeps all callers busy while `work` runs, then waits for their last replies. */
  async during<T>(operation: Operation, work: () => Promise<T>): Promise<T> {
    const run = { isOver: false };
    const callers = Array.from({ length: this.callers }, () => this.call(operation, run));
    try {
      return await work();
    } finally {
      run.isOver = true;
      await Promise.all(callers);
    }
  }

  private async call(operation: Operation, run: { readonly isOver: boolean }): Promise<void> {
    const table = this.client.table(tableName);
    while (!run.isOver) {
      const key = this.keys[Math.floor(this.random.next() * rows)] ?? "";
      try {
        if (await (operation === "get" ? table.get(key) : table.put(key, document))) this.tally.succeeded++;
        else this.tally.countError("MISSING_ROW");
      } catch (error) {
        this.tally.countError(error instanceof FaultError ? error.code : String(error));
        // A request can fail without I/O, and a loop of those would starve the timers.
        await sleep(1);
      }
    }
  }
}
