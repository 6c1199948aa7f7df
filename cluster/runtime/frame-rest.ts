// Collects the beginning of a line or message that continues in the next chunk.

export interface Rest {
  readonly isEmpty: boolean;
  add(piece: Buffer): void;
  /** Returns all that was added, and becomes empty. */
  take(): Buffer;
}

/** For chunks that never change. */
export class KeptRest implements Rest {
  private readonly pieces: Buffer[] = [];

  get isEmpty(): boolean {
    return this.pieces.length === 0;
  }

  add(piece: Buffer): void {
    this.pieces.push(piece);
  }

  take(): Buffer {
    return Buffer.concat(this.pieces.splice(0));
  }
}

/** Allocates nothing once it has grown. What `take` returns stays intact until after the next `take`. */
export class ReusedRest implements Rest {
  private current = Buffer.alloc(0);
  private taken = Buffer.alloc(0);
  private length = 0;

  get isEmpty(): boolean {
    return this.length === 0;
  }

  add(piece: Buffer): void {
    const needed = this.length + piece.length;
    if (needed > this.current.length) this.current = Buffer.concat([this.current], 2 * needed);
    this.length += piece.copy(this.current, this.length);
  }

  take(): Buffer {
    const all = this.current.subarray(0, this.length);
    [this.current, this.taken, this.length] = [this.taken, this.current, 0];
    return all;
  }
}
