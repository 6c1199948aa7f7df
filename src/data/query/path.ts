// Parses and resolves dotted field paths such as `address.city`. Paths do not descend into arrays.
// A path that begins with a dot is exact: each name is plain or a JSON string, as in `."example.org".visits`.

import { limits } from "../../base/config/limits.js";
import type { FieldPath, Value } from "./query.js";
import { fieldNameError, isFields } from "./value.js";

/** Parses a dotted path, or returns an error message. */
export function parsePath(text: string): { readonly path: FieldPath } | { readonly mistake: string } {
  const isExact = text.startsWith(".") && text.includes('"');
  const path = isExact ? exactNames(text) : text.split(".", limits.documentDepth + 1);
  if (path === undefined) return { mistake: `is malformed; write a dot before each name, as in ."example.org".visits` };
  if (path.length > limits.documentDepth) return { mistake: `has more than ${limits.documentDepth} parts` };
  for (const name of path) {
    if (name === "" && !isExact)
      return { mistake: 'has an empty part; write names with single dots between them, like "address.city"' };
    const problem = fieldNameError(name);
    if (problem !== undefined) return { mistake: `${problem} (${JSON.stringify(name.slice(0, 80))})` };
  }
  return { path };
}

function exactNames(text: string): string[] | undefined {
  const parts = text.match(/\.(?:"(?:[^"\\]|\\.)*"|[^."]+)/gy) ?? [];
  if (parts.join("") !== text) return undefined;
  try {
    return parts.map((part) => (part[1] === '"' ? JSON.parse(part.slice(1)) : part.slice(1)));
  } catch {
    return undefined;
  }
}

/** Parses a path that is relative to an element of a list: `$` is the element itself, and `$.a` is the same as `a`. */
export function parseElementPath(text: string): ReturnType<typeof parsePath> {
  return text === "$" ? { path: [] } : parsePath(text.startsWith("$.") ? text.slice(2) : text);
}

export function pathText(path: FieldPath): string {
  return needsExactForm(path) ? exactPathText(path) : path.join(".");
}

/** Releases before 0.5 cannot name such a field. */
export function needsExactForm(path: FieldPath): boolean {
  return path.some((name) => name === "" || name.includes("."));
}

export function exactPathText(path: FieldPath): string {
  return path.map((name) => `.${JSON.stringify(name)}`).join("");
}

/** The inverse of `parseElementPath`. */
export function elementPathText(path: FieldPath): string {
  if (needsExactForm(path)) return exactPathText(path);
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
