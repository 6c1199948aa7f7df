// Commander parsers for the numbers that the lab's commands accept.

import { InvalidArgumentError } from "commander";
import { readDuration } from "../../../src/base/text/duration.js";

type Parser = (text: string) => number;

function parser(expected: string, isValid: (value: number) => boolean): Parser {
  return (text) => {
    const value = text.trim() === "" ? Number.NaN : Number(text);
    if (!Number.isFinite(value) || !isValid(value)) throw new InvalidArgumentError(`Expected ${expected}.`);
    return value;
  };
}

export function numberIn(min: number, max: number): Parser {
  return parser(`a number from ${min} to ${max}`, (value) => value >= min && value <= max);
}

export function integerIn(min: number, max?: number): Parser {
  const expected = `an integer from ${min}${max === undefined ? "" : ` to ${max}`}`;
  return parser(expected, (value) => Number.isInteger(value) && value >= min && value <= (max ?? value));
}

export const positiveNumber = parser("a positive number", (value) => value > 0);
export const wholeNumber = parser("a positive integer", (value) => Number.isInteger(value) && value > 0);

export function positiveNumbers(text: string): number[] {
  return text.split(",").map(positiveNumber);
}

/** Commander parser for a positive duration. Returns milliseconds. */
export function duration(text: string): number {
  const ms = readDuration(text);
  if (!(ms > 0)) throw new InvalidArgumentError("Expected a duration such as 30s, 5m or 1h.");
  return ms;
}
