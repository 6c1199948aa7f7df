// Copies keys and values out of LMDB's two read buffers, which the next read overwrites.
// - A returned slice is never overwritten and may be retained. Small slices share blocks, because an allocation costs
//   more than the read.
// - An entry visited by `lendEach` (key, then value) is in a reused buffer and valid only until the next one; nothing
//   is allocated for it.

/** Larger slices are allocated separately. */
const maxSliceBytes = 4096;
const blockBytes = 64 * 1024;
const maxKeyBytes = 2048;

/** LMDB's reusable buffer. `length` is the size of the data, which is less than the underlying memory. */
type Source = Uint8Array;

export class Blocks {
  private block = Buffer.allocUnsafeSlow(blockBytes);
  private used = 0;
  /** The reusable buffer that holds the current entry of `lendEach`. */
  lent = Buffer.allocUnsafeSlow(blockBytes);
  keyLength = 0;
  entryLength = 0;
  /** While true, the codecs copy each entry into `lent` and return lengths to `lmdb` instead of keys and values. */
  private isLending = false;

  /** The value codec for `lmdb`. */
  readonly encoder = {
    encode: (value: Buffer): Buffer => value,
    decode: (source: Source): Buffer | number =>
      this.isLending ? this.lendValue(source) : this.cut(source, 0, source.length),
  };
  /** The key codec for `lmdb`. */
  readonly keyEncoder = {
    writeKey(key: Uint8Array, into: Uint8Array, at: number): number {
      into.set(key, at);
      return at + key.length;
    },
    readKey: (source: Source, from: number, to: number): Buffer | number =>
      this.isLending ? this.lendKey(source, from, to) : this.cut(source, from, to - from),
  };

  /** Places each entry of the range in `lent` and calls `visit`, until it returns false. */
  lendEach(range: Iterable<unknown>, visit: () => boolean): void {
    try {
      this.isLending = true;
      for (const _lengths of range) {
        // The visitor may perform other reads.
        this.isLending = false;
        if (!visit()) return;
        this.isLending = true;
      }
    } finally {
      this.isLending = false;
    }
  }

  private cut(source: Source, from: number, size: number): Buffer {
    const piece = this.room(size);
    piece.set(new Uint8Array(source.buffer, source.byteOffset + from, size));
    return piece;
  }

  private room(size: number): Buffer {
    if (size > maxSliceBytes) return Buffer.allocUnsafeSlow(size);
    if (this.used + size > blockBytes) {
      this.block = Buffer.allocUnsafeSlow(blockBytes);
      this.used = 0;
    }
    const piece = this.block.subarray(this.used, this.used + size);
    this.used += size;
    return piece;
  }

  private lendKey(source: Source, from: number, to: number): number {
    this.lent.set(new Uint8Array(source.buffer, source.byteOffset + from, to - from));
    this.keyLength = to - from;
    return this.keyLength;
  }

  private lendValue(source: Source): number {
    this.entryLength = this.keyLength + source.length;
    if (this.entryLength > this.lent.length) {
      const larger = Buffer.allocUnsafeSlow(this.entryLength + maxKeyBytes);
      larger.set(this.lent.subarray(0, this.keyLength));
      this.lent = larger;
    }
    this.lent.set(new Uint8Array(source.buffer, source.byteOffset, source.length), this.keyLength);
    return source.length;
  }
}
