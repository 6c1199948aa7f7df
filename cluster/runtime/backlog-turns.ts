// Lets one tail at a time read a large backlog. Otherwise the consumers' combined windows would exceed the server's
// buffer for the connection (max_pending), and the server would disconnect it.

import type { StreamState } from "../../src/base/kernel/effect.js";

const largeBacklogBytes = 1024 * 1024;
/** A turn ends once fewer records are pending. */
export const caughtUpRecords = 16;

export function hasLargeBacklog(nextSeq: number, state: StreamState): boolean {
  const records = state.lastSeq - Math.max(nextSeq, state.firstSeq) + 1;
  return (Math.max(0, records) * state.bytes) / Math.max(1, state.messages) > largeBacklogBytes;
}

export class BacklogTurns<Reader> {
  private current: Reader | undefined;
  private readonly queue = new Set<Reader>();

  /** `onTurn` is called when a queued reader may start. */
  constructor(private readonly onTurn: (reader: Reader) => void) {}

  /** Returns false if the reader has been queued. */
  take(reader: Reader): boolean {
    this.current ??= reader;
    if (this.current !== reader) this.queue.add(reader);
    return this.current === reader;
  }

  /** Ends the reader's turn, or removes it from the queue. */
  end(reader: Reader): void {
    if (this.current === undefined || this.queue.delete(reader) || this.current !== reader) return;
    const [next] = this.queue;
    this.current = next;
    if (next === undefined) return;
    this.queue.delete(next);
    this.onTurn(next);
  }
}
