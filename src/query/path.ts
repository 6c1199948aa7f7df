// Parses and resolves dotted field paths such as `address.city`. Paths do not descend into arrays.

import { limits } from "../config/limits.js";
import type { FieldPath, Value } from "./query.js";
import { fieldNameError, isFields } from "./value.js";

/** Parses a dotted path, or returns an error message. */
export function parsePath(text: string): { readonly path: FieldPath } | { readonly mistake: string } {
  const path = text.split(".", limits.documentDepth + 1);
  if (path.length > limits.documentDepth) return { mistake: `has more than ${limits.documentDepth} parts` };
  for (const name of path) {
    if (name === "")
      return { mistake: 'has an empty part; write names with single dots between them, like "address.city"' };
    const problem = fieldNameError(name);
    if (problem !== undefined) return { mistake: `${problem} (${JSON.stringify(name.slice(0, 80))})` };
  }
  return { path };
}

/** Parses a path that is relative to an element of a list: `$` is the element itself, and `$.a` is the same as `a`. */
export function parseElementPath(text: string): ReturnType<typeof parsePath> {
  return text === "$" ? { path: [] } : parsePath(text.startsWith("$.") ? text.slice(2) : text);
}

export function pathText(path: FieldPath): string {
  return path.join(".");
}

/** The inverse of `parseElementPath`. */
export function elementPathText(path: FieldPath): string {
  return pathText(path[0] === undefined || path[0].startsWith("$") ? ["$", ...path] : path);
}

export function startsWithPath(path: FieldPath, start: FieldPath): boolean {
  return start.every((name, at) => name === path[at]);
}

/** The value at `path`, or undefined. Inherited properties are ignored. */
export function valueAt(root: Value | undefined, path: FieldPath): Value | undefined {
  let value = root;
  for (const name of path) {
    if (!isFields(value) || !Object.hasOwn(value, name)) return undefined;
    value = value[name];
  }
  return value;
}

/** The shortest beginning of `path`, or all of it, at which there is a list. */
export function listOnPath(root: Value, path: FieldPath): FieldPath | undefined {
  for (let length = 0; length <= path.length; length++)
    if (Array.isArray(valueAt(root, path.slice(0, length)))) return path.slice(0, length);
  return undefined;
}
