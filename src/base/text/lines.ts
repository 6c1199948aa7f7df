// Splits streamed text into lines at \n, \r\n or \r. U+2028 is not a line terminator.

import { type Parsed, parsed, parseError } from "./parsed.js";

export interface LineSplitter {
  /** Returns the lines that this chunk completes, without terminators. */
  push(text: string): Parsed<readonly string[]>;
  /** Returns the last line if it has no terminator. */
  end(): readonly string[];
}

const lineEnd = /\r\n|\n|\r/;

/** Fails as soon as a line exceeds `maxChars` characters. */
export function createLineSplitter(maxChars: number): LineSplitter {
  let rest: string[] = [];
  let restChars = 0;
  let count = 0;
  let returned = false;

  return {
    push(given) {
      // Skip the \n of a \r\n that was split across chunks.
      const text = returned && given.startsWith("\n") ? given.slice(1) : given;
      if (given !== "") returned = given.endsWith("\r");
      const lines = text.split(lineEnd);
      const last = lines.pop() ?? "";
      if (lines.length > 0) {
        lines[0] = rest.join("") + lines[0];
        rest = [];
        restChars = 0;
      }
      rest.push(last);
      restChars += last.length;
      const long = lines.findIndex((line) => line.length > maxChars);
      if (long >= 0 || restChars > maxChars) {
        const number = count + 1 + (long >= 0 ? long : lines.length);
        return parseError(`line ${number} has more than ${maxChars} characters`);
      }
      count += lines.length;
      return parsed(lines);
    },
    end: () => (restChars === 0 ? [] : [rest.join("")]),
  };
}
