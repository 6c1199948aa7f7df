// Derives the load history of a split or merged fragment from its parents.
// - The children of a split add up to the parent.
// - A merged fragment gets the sum, with gaps where no parent has a value.

/** The child's history; gaps (NaN) are preserved. */
export function splitValues(parent: ArrayLike<number>, share: number): Float32Array {
  return Float32Array.from({ length: parent.length }, (_, at) => (parent[at] ?? Number.NaN) * share);
}

export interface Stretch {
  /** Slot of the first value. */
  readonly first: number;
  readonly values: ArrayLike<number>;
}

/** Sums the parents' histories over all slots that any of them covers, skipping gaps. */
export function mergeValues(parents: readonly Stretch[]): { readonly first: number; readonly values: Float32Array } {
  const known = parents.filter(({ values }) => values.length > 0);
  if (known.length === 0) return { first: 0, values: new Float32Array(0) };
  const first = Math.min(...known.map((parent) => parent.first));
  const end = Math.max(...known.map((parent) => parent.first + parent.values.length));
  const values = new Float32Array(end - first).fill(Number.NaN);
  for (const parent of known) {
    for (let at = 0; at < parent.values.length; at++) {
      const value = parent.values[at] ?? Number.NaN;
      if (Number.isNaN(value)) continue;
      const into = parent.first - first + at;
      const held = values[into] ?? Number.NaN;
      values[into] = Number.isNaN(held) ? value : held + value;
    }
  }
  return { first, values };
}

/** Width of a range as a fraction of the key space, estimated from the first six bytes. */
export function widthOf(from: Uint8Array, to: Uint8Array | undefined): number {
  return Math.max(0, (to === undefined ? 1 : fractionOf(to)) - fractionOf(from));
}

function fractionOf(position: Uint8Array): number {
  let fraction = 0;
  for (let at = 0; at < 6; at++) fraction += (position[at] ?? 0) / 256 ** (at + 1);
  return fraction;
}
