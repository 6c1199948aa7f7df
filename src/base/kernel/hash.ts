// The hashing interface of the core (XXH32 and XXH64, seed 0). The runtime supplies an implementation, which gives the
// same results on every machine.

export interface Hash {
  /** XXH32 as an unsigned 32-bit number. */
  h32(bytes: Uint8Array): number;
  /** XXH64 as an unsigned 64-bit bigint. */
  h64(bytes: Uint8Array): bigint;
}
