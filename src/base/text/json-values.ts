// Splits a stream of JSON (a top-level array, or concatenated values) into values. Only the current value is buffered.

import { type Parsed, parsed, parseError } from "./parsed.js";

export interface JsonSplitter {
  /** Returns the text of each value that this chunk completes. */
  push(text: string): Parsed<readonly string[]>;
  /** Returns the final value, if any. Fails if the input is truncated. */
  end(): Parsed<readonly string[]>;
}

const marks = /["\\[\]{},]/g;

/** Fails as soon as an incomplete value exceeds `maxChars` characters. */
export function createJsonSplitter(maxChars: number): JsonSplitter {
  let rest = "";
  /** Offset in `rest` at which scanning resumes. */
  let at = 0;
  let depth = 0;
  let inText = false;
  let array: "unknown" | "open" | "closed" | "none" = "unknown";
  let count = 0;

  /** Emits the value that ends at `to` and discards the buffer up to `from`. */
  function take(values: string[], to: number, from: number): number {
    const value = rest.slice(0, to).trim();
    rest = rest.slice(from);
    marks.lastIndex = 0;
    if (value === "") return 0;
    values.push(value);
    count++;
    return 0;
  }
  return {
    push(text) {
      const values: string[] = [];
      /** Offset after the last escaped character, which may be in the next chunk. */
      let next = at;
      rest += text;
      if (array === "unknown") {
        const first = rest.trimStart();
        if (first === "") return parsed(values);
        array = first.startsWith("[") ? "open" : "none";
        if (array === "open") rest = rest.slice(rest.indexOf("[") + 1);
      }
      marks.lastIndex = at;
      for (let mark = marks.exec(rest); mark !== null; mark = marks.exec(rest)) {
        const sign = mark[0];
        if (inText) {
          if (sign === "\\") next = ++marks.lastIndex;
          else if (sign === '"') inText = false;
        } else if (sign === '"') inText = true;
        else if (sign === "{" || sign === "[") depth++;
        else if (depth > 0 && sign !== ",") {
          depth--;
          if (depth === 0) next = take(values, marks.lastIndex, marks.lastIndex);
        } else if (depth === 0) {
          next = take(values, mark.index, marks.lastIndex);
          if (sign === "]" && array === "open") array = "closed";
        }
      }
      at = Math.max(rest.length, next);
      if (rest.length > maxChars) return parseError(`value ${count + 1} has more than ${maxChars} characters`);
      return parsed(values);
    },
    end() {
      if (array === "open")
        return parseError(`the input ends within the array, after value ${count}: the file may be truncated`);
      if (depth > 0 || inText) return parseError(`the input ends within value ${count + 1}: the file may be truncated`);
      const last = rest.trim();
      return parsed(last === "" ? [] : [last]);
    },
  };
}
