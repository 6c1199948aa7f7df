// The form in which a schema sees a stored value: a date is its ISO 8601 text, and bytes are their base64 text.

import { toBase64 } from "../query/base64.js";
import type { Value } from "../query/query.js";

export class JsonView {
  readonly root: unknown;
  values = 0;
  characters = 0;
  private readonly originals = new Map<unknown, object>();

  constructor(value: Value) {
    this.root = this.convert(value);
  }

  /** The stored value of a member of an object or array of this view. */
  storedAt(parent: unknown, member: string | number): unknown {
    return Reflect.get(this.originals.get(parent) ?? {}, member);
  }

  private convert(value: Value): unknown {
    this.values++;
    if (value instanceof Date) return this.counted(value.toISOString());
    if (value instanceof Uint8Array) return this.counted(toBase64(value));
    if (typeof value === "string") return this.counted(value);
    if (typeof value !== "object" || value === null) return value;
    const copy = Array.isArray(value)
      ? value.map((element) => this.convert(element))
      : Object.fromEntries(Object.entries(value).map(([name, field]) => [this.counted(name), this.convert(field)]));
    this.originals.set(copy, value);
    return copy;
  }

  private counted(text: string): string {
    this.characters += text.length;
    return text;
  }
}
