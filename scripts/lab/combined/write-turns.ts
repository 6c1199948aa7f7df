// Lets writers take turns on a row, so that no log record contains two requests' writes of it.

import { rowId, type Step } from "./model.js";

export class WriteTurns {
  /** By row: resolves when the last writer in line has ended its turn. */
  private readonly last = new Map<string, Promise<void>>();

  /** Waits for earlier writers of these rows. Returns the function that ends the turn. */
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
