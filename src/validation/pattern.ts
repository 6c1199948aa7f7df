// A schema's regular expression, matched by RE2 in linear time, with a bound on the work for each character.

import { limits } from "../config/limits.js";
import { quoted } from "../kernel/quoted.js";
import { regExpEngine } from "./libraries.js";

export interface Pattern {
  /** The size of the compiled program. */
  readonly states: number;
  readonly stepsPerCharacter: number;
  test(text: string): boolean;
}

/** RE2's automaton. Its operation codes are those of Go's regexp/syntax, counted from 1. */
interface Program {
  readonly start: number;
  readonly inst: readonly { readonly op: number; readonly out: number; readonly arg: number }[];
  /** The assertions that hold at the start of every match. */
  startCond(): number;
}

const [lastBranch, fail, match, firstCharacter] = [2, 5, 6, 8];
const beginsText = 4;
const maxLength = 1024;
/** The analysis gives up after visiting this many states. */
const maxVisits = 100_000;

/** Throws an error that explains why the pattern cannot be used. */
export function compilePattern(source: string): Pattern {
  if (source.length > maxLength) throw new Error(`a pattern is limited to ${maxLength} characters; shorten it`);
  if (unrolledSize(source) > limits.patternStates) throw patternsTooLarge(source);
  const engine = regExpEngine();
  try {
    const compiled = engine.compile(engine.translateRegExp(source));
    const states = compiled.programSize();
    const width = widthOf(compiled.re2().prog) ?? states;
    // `compiled.test` would cache up to tens of megabytes of states for each pattern.
    return { states, stepsPerCharacter: width + states / 64, test: (text) => compiled.matcher(text).find() };
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new Error(`the pattern ${quoted(source)} must be valid without lookaround and backreferences (${why})`);
  }
}

export function patternsTooLarge(source: string): Error {
  return new Error(`its patterns are too large at ${quoted(source)}; use maxLength instead of long repetitions`);
}

/** Estimates the size of the program, because compiling one with long repetitions can itself take seconds. */
function unrolledSize(source: string): number {
  const outer: number[] = [];
  let [size, last] = [0, 0];
  for (const [token, min, max] of source.matchAll(/\\(?:[pPu]\{\w*\}|.)|\[(?:\\.|[^\]\\])*\]|\{(\d+),?(\d*)\}|./gs)) {
    if (token === "(") outer.push(size);
    else if (min !== undefined) size += last * Math.max(0, Number(max || min) - 1);
    else last = token === ")" ? size - (outer.pop() ?? 0) : 1;
    size++;
  }
  return size;
}

/**
 * The most states that can be active at once, assuming that every character matches. For a pattern that begins with ^,
 * this is usually a few, whatever its size.
 */
function widthOf(program: Program): number | undefined {
  if ((program.startCond() & beginsText) === 0) return undefined;
  const seen = new Set<string>();
  let [width, visits] = [0, 0];
  for (let entered = [program.start]; visits < maxVisits; ) {
    const name = entered.sort().join();
    if (seen.has(name)) return width;
    seen.add(name);
    const active = new Set(entered);
    entered = [];
    for (const state of active) {
      const { op = fail, out = 0, arg = 0 } = program.inst[state] ?? {};
      if (op >= firstCharacter) entered.push(out);
      else if (op !== fail && op !== match) active.add(out);
      if (op <= lastBranch) active.add(arg);
    }
    width = Math.max(width, active.size);
    visits += active.size + 1;
  }
  return undefined;
}
