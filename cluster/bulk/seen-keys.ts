// Detects duplicate keys in bounded memory. Detection stops once the limit is reached.

const firstSlots = 1 << 12;
/** Two million keys take 32 MiB. */
const defaultMaxKeys = 1 << 21;

export interface SeenKeys {
  /** Adds a 64-bit hash and returns whether it was already present. */
  add(hash: bigint): boolean;
  /** Whether there was room for every key. */
  readonly isComplete: boolean;
}

export function createSeenKeys(maxKeys = defaultMaxKeys): SeenKeys {
  let slots = new BigUint64Array(firstSlots);
  let used = 0;
  let isComplete = true;

  function put(into: BigUint64Array, hash: bigint): boolean {
    const mask = into.length - 1;
    for (let at = Number(hash & 0xffffffffn) & mask; ; at = (at + 1) & mask) {
      if (into[at] === hash) return true;
      if (into[at] !== 0n) continue;
      into[at] = hash;
      return false;
    }
  }
  function grow(): void {
    const wider = new BigUint64Array(slots.length * 2);
    for (const hash of slots) if (hash !== 0n) put(wider, hash);
    slots = wider;
  }
  return {
    add(hash) {
      if (!isComplete) return false;
      // Zero marks an empty slot.
      const seen = put(slots, hash === 0n ? 1n : hash);
      if (seen) return true;
      if (++used * 2 < slots.length) return false;
      if (slots.length < 2 * maxKeys) grow();
      else isComplete = false;
      return false;
    },
    get isComplete() {
      return isComplete;
    },
  };
}
