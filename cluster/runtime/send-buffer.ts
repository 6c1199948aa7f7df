// Collects the bytes for a NATS server in large blocks, with the interface of the library's own buffer.
// Invariant: drained bytes are not overwritten before `reuse`, because the socket may still be sending them.

const blockBytes = 64 * 1024;
/** The maximum UTF-8 size of one UTF-16 code unit. */
const bytesPerUnit = 3;

export class SendBuffer {
  private block = Buffer.alloc(0);
  private start = 0;
  private end = 0;

  size(): number {
    return this.end - this.start;
  }

  fill(part: string | Uint8Array): void {
    if (typeof part === "string") {
      this.reserve(part.length * bytesPerUnit);
      this.end += this.block.write(part, this.end);
    } else {
      this.reserve(part.length);
      this.block.set(part, this.end);
      this.end += part.length;
    }
  }

  drain(): Buffer {
    const bytes = this.block.subarray(this.start, this.end);
    this.start = this.end;
    return bytes;
  }

  /** Call when the socket has sent all drained bytes. New blocks would trigger full garbage collections. */
  reuse(): void {
    if (this.start === this.end) this.start = this.end = 0;
  }

  /** The library calls this for a new socket. The old one may still refer to the block. */
  reset(): void {
    this.block = Buffer.alloc(0);
    this.start = this.end = 0;
  }

  private reserve(bytes: number): void {
    if (this.end + bytes <= this.block.length) return;
    const block = Buffer.allocUnsafeSlow(2 * this.size() + bytes + blockBytes);
    this.end = this.block.copy(block, 0, this.start, this.end);
    this.start = 0;
    this.block = block;
  }
}
