// Copies arguments at the call. Requests are encoded in a later turn of the event loop, and again for each retry, so
// without a copy they would include whatever the caller changes in the meantime.

/** These limits exceed any valid request. They stop the copying of a cyclic value, which the router then rejects. */
const maxDepth = 128;
const maxNodes = 2 ** 21;

/** A deep copy of objects, arrays, dates and bytes. Invalid values stay invalid, so that validation can name them. */
export function snapshot<T>(value: T): T {
  return copy(value, 0, { nodes: maxNodes }) as T;
}

function copy(value: unknown, depth: number, budget: { nodes: number }): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (depth > maxDepth) budget.nodes = 0;
  budget.nodes -= Array.isArray(value) ? value.length + 1 : 1;
  if (budget.nodes < 0) return value;
  if (Array.isArray(value)) return value.map((element) => copy(element, depth + 1, budget));
  const prototype: object | null = Object.getPrototypeOf(value);
  const isPlain = prototype === Object.prototype;
  if (!isPlain) {
    if (value instanceof Date) return new Date(value.getTime());
    if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value);
    if (typeName(value) !== "Object") return value;
  }
  const fields: Record<string, unknown> = { ...value };
  for (const name in fields) {
    const field = fields[name];
    if (typeof field === "object") fields[name] = copy(field, depth + 1, budget);
  }
  return isPlain ? fields : Object.setPrototypeOf(fields, prototype);
}

/** `Object` for plain objects and instances of ordinary classes; otherwise `Promise`, `Map`, `Null`, `Number`, … */
export function typeName(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1);
}
