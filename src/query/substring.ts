// Searches text in time proportional to its length.

import type { Budget } from "./budget.js";

/** V8 uses Boyer-Moore for these lengths. It is quadratic for longer parts, and can be slow for shorter ones. */
const nativeLengths = { min: 7, max: 250 } as const;
const shortText = 64;

export class TextSearch {
  /** The text of the latest linear search, because the next condition usually searches it again. */
  private text = "";
  private units: Uint16Array = new Uint16Array(0);

  constructor(private readonly budget: Budget) {}

  includes(text: string, part: string): boolean {
    if (part.length > text.length) return false;
    this.budget.charge(text.length >> 5);
    const mayBeSlow = part.length > 1 && part.length < nativeLengths.min && text.length > shortText;
    if (part.length <= nativeLengths.max && !(mayBeSlow && this.budget.shouldYield)) return text.includes(part);
    if (text !== this.text) [this.text, this.units] = [text, unitsOf(text)];
    return searchLinearly(this.units, unitsOf(part));
  }
}

function unitsOf(text: string): Uint16Array {
  const units = new Uint16Array(text.length);
  for (let at = 0; at < text.length; at++) units[at] = text.charCodeAt(at);
  return units;
}

/** Knuth, Morris and Pratt, "Fast pattern matching in strings", 1977. */
function searchLinearly(text: Uint16Array, units: Uint16Array): boolean {
  /** For each number of matched units, how many still match after a mismatch. */
  const fallback = new Int32Array(units.length + 1);
  for (let at = 1, matched = 0; at < units.length; at++) {
    while (matched > 0 && units[matched] !== units[at]) matched = fallback[matched] as number;
    if (units[matched] === units[at]) matched++;
    fallback[at + 1] = matched;
  }
  for (let at = 0, matched = 0; at < text.length; at++) {
    const unit = text[at];
    while (matched > 0 && units[matched] !== unit) matched = fallback[matched] as number;
    if (units[matched] === unit && ++matched === units.length) return true;
  }
  return false;
}
