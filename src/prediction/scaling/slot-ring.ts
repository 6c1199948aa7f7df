// The values of the most recent slots, addressed by slot number.

/** Eight weeks and a little more. A power of two, so that a mask finds the position. */
export const ringSlots = 16_384;

export class SlotRing {
  private readonly values = new Float64Array(ringSlots).fill(Number.NaN);

  /** NaN for a slot before the first. */
  at(slot: number): number {
    return this.values[slot & (ringSlots - 1)] as number;
  }

  set(slot: number, value: number): void {
    this.values[slot & (ringSlots - 1)] = value;
  }

  /** The values from slot `from` up to but excluding `to`, in ascending order and without NaN. */
  sorted(from: number, to: number): Float64Array {
    const known = new Float64Array(Math.max(0, to - from));
    let count = 0;
    for (let slot = Math.max(0, from); slot < to; slot++)
      if (!Number.isNaN(this.at(slot))) known[count++] = this.at(slot);
    return known.subarray(0, count).sort();
  }
}
