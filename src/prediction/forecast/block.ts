// Lays out the whole state of a series in one ArrayBuffer. Components allocate their arrays from it in a fixed order.
// - The layout depends only on the shape, so a block can be stored or sent to a worker and then mapped again.

export interface Carver {
  f64(length: number): Float64Array;
  f32(length: number): Float32Array;
  u8(length: number): Uint8Array;
}

const alignment = 8;

/** Empty arrays suffice for measuring, because callers only store the arrays during layout. */
const nothing = { f64: new Float64Array(0), f32: new Float32Array(0), u8: new Uint8Array(0) } as const;

class MeasuringCarver implements Carver {
  sizeBytes = 0;

  f64(length: number): Float64Array {
    this.sizeBytes += length * 8;
    return nothing.f64;
  }

  f32(length: number): Float32Array {
    this.sizeBytes += aligned(length * 4);
    return nothing.f32;
  }

  u8(length: number): Uint8Array {
    this.sizeBytes += aligned(length);
    return nothing.u8;
  }
}

/** The number of bytes that `carve` allocates. */
export function measureBlock(carve: (from: Carver) => unknown): number {
  const carver = new MeasuringCarver();
  carve(carver);
  return carver.sizeBytes;
}

export function carveBlock(block: ArrayBuffer): Carver {
  let at = 0;
  const take = (sizeBytes: number): number => {
    const from = at;
    at += aligned(sizeBytes);
    return from;
  };
  return {
    f64: (length) => new Float64Array(block, take(length * 8), length),
    f32: (length) => new Float32Array(block, take(length * 4), length),
    u8: (length) => new Uint8Array(block, take(length), length),
  };
}

function aligned(sizeBytes: number): number {
  return Math.ceil(sizeBytes / alignment) * alignment;
}
