// Creates a value on first use. Schemas that most threads and commands never need would otherwise slow down startup.

export function lazily<T>(make: () => T): () => T {
  let made: { readonly value: T } | undefined;
  return () => {
    made ??= { value: make() };
    return made.value;
  };
}
