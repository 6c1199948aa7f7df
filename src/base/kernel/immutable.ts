// A deeply read-only type, for types inferred from decoders.

export type Immutable<T> = T extends Date | Uint8Array
  ? T
  : T extends object
    ? { readonly [K in keyof T]: Immutable<T[K]> }
    : T;
