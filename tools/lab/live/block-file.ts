// Locates message payloads in a nats-server file store block, so that a test can corrupt only the payload.
// Source: nats-server 2.14.0, server/filestore.go. Records are consecutive and little-endian: length (4 bytes, highest
// bit: has headers), sequence (8), time (8), subject length (2), subject, [header length (4)], headers and message,
// checksum (8).

const headBytes = 4 + 8 + 8 + 2;
const checksumBytes = 8;
const lengthMask = 0x7fffffff;

export interface ByteRange {
  readonly from: number;
  readonly to: number;
}

/** Returns the byte ranges of the payloads, stopping at the first incomplete record. */
export function messageRanges(block: Buffer): readonly ByteRange[] {
  const stretches: ByteRange[] = [];
  for (let at = 0; at + headBytes + checksumBytes <= block.length;) {
    const length = block.readUInt32LE(at) & lengthMask;
    const from = at + headBytes + block.readUInt16LE(at + headBytes - 2);
    const to = at + length - checksumBytes;
    if (to < from || at + length > block.length) break;
    if (to > from) stretches.push({ from, to });
    at += length;
  }
  return stretches;
}
