// Serialises the writers of each row, so that no log record contains writes to one row from two requests.

import { rowId, type Step } from "./model.js";

export class WriteTurns {
  /** For each row, a promise that resolves when its last queued writer has released it. */
  private readonly last = new Map<string, Promise<void>>();

  /** Waits for earlier writers of these rows. Returns a function that releases the rows. */
  async take(writes: readonly Step[]): Promise<() => void> {
    const rows = writes.map(rowId);
    const earlier = rows.map((row) => this.last.get(row));
    let end = (): void => undefined;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    for (const row of rows) this.last.set(row, ended);
    await Promise.all(earlier);
    return end;
  }
}
