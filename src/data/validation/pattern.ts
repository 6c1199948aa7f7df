// A schema's regular expression, matched by RE2 in linear time, or by `lookahead.ts`. The work is charged.

import type { RE2JS } from "re2js";
import { limits } from "../../base/config/limits.js";
import { quoted } from "../../base/kernel/quoted.js";
import { regExpEngine } from "./libraries.js";
import { type Automaton, assertions, ops, type Program, simulate } from "./lookahead.js";

export interface Pattern {
  /** The size of the compiled program. */
  readonly states: number;
  test(text: string, charge: (steps: number) => void): boolean;
}

const stepsPerTest = 4;
const markName = "foreshardLookahead";
const maxLength = 1024;
/** The analysis gives up after visiting this many states. */
const maxVisits = 100_000;

/** Throws an error that explains why the pattern cannot be used. */
export function compilePattern(source: string): Pattern {
  if (source.length > maxLength) throw new Error(`a pattern is limited to ${maxLength} characters; shorten it`);
  if (unrolledSize(source) > limits.patternStates) throw patternsTooLarge(source);
  try {
    const { compiled, automaton, states } = compile(tokensOf(source).map(translated));
    if (automaton.lookaheads.size > 0) return { states, test: (text, charge) => simulate(automaton, text, charge) };
    const stepsPerCharacter = (widthOf(automaton.program) ?? states) + states / 64;
    const test: Pattern["test"] = (text, charge) => {
      charge((text.length + stepsPerTest) * stepsPerCharacter);
      // `compiled.test` would cache up to tens of megabytes of states for each pattern.
      return compiled.matcher(text).find();
    };
    return { states, test };
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new Error(
      `the pattern ${quoted(source)} cannot be used (${why}); write it in RE2's syntax, without lookbehind and backreferences, or remove it`,
    );
  }
}

/** Whether release 0.4 could not compile the pattern. */
export function isExtendedPattern(source: string): boolean {
  return tokensOf(source).some((token) => isLookahead(token) || withShortProperties(token) !== token);
}

/** Escapes, classes, the openings of lookaheads, and single characters. */
function tokensOf(source: string): string[] {
  return source.match(/\\Q.*?(?:\\E|$)|\\(?:[pP]\{[^}]*\}|.)|\[(?:\[:\^?\w+:\]|\\.|[^\]\\])*\]|\(\?[=!]|./gs) ?? [];
}

function isLookahead(token: string): boolean {
  return token === "(?=" || token === "(?!";
}

/** In JSON Schema, as in JavaScript, a dot matches no line terminator. RE2's flag `s` must keep its meaning. */
function translated(token: string, _at: number, all: readonly string[]): string {
  if (token !== ".") return withShortProperties(token);
  return /\(\?[a-zA-Z]*s/.test(all.join("")) ? token : "[^\\n\\r\\u2028\\u2029]";
}

const categories: Readonly<Record<string, string>> = {
  ...{ Letter: "L", Uppercase_Letter: "Lu", Lowercase_Letter: "Ll", Mark: "M", Number: "N", Decimal_Number: "Nd" },
  ...{ Punctuation: "P", Symbol: "S", Currency_Symbol: "Sc", Separator: "Z", Space_Separator: "Zs", Control: "Cc" },
};

/** RE2 writes `\p{Script=Greek}` as `\p{Greek}`, and `\p{Letter}` as `\p{L}`. */
function withShortProperties(token: string): string {
  return token.replace(/\\([pP])\{(?:(?:Script|sc|General_Category|gc)=)?(\w+)\}|\\./gs, (all, p, name) =>
    name === undefined ? all : `\\${p}{${Object.hasOwn(categories, name) ? categories[name] : name}}`,
  );
}

function compile(tokens: readonly string[]): { compiled: RE2JS; automaton: Automaton; states: number } {
  const inner: { isNegated: boolean; automaton: Automaton; states: number }[] = [];
  let outer = "";
  for (let at = 0; at < tokens.length; at++) {
    const token = tokens[at] ?? "";
    if (!isLookahead(token)) outer += token;
    else {
      const end = endOfGroup(tokens, at);
      outer += `(?<${markName}${inner.length}>)`;
      inner.push({ isNegated: token === "(?!", ...compile(tokens.slice(at + 1, end)) });
      at = end;
    }
  }
  const engine = regExpEngine();
  const compiled = engine.compile(engine.translateRegExp(outer));
  const groups = compiled.namedGroups();
  const lookaheads = new Map(
    inner.map(({ automaton, isNegated }, at) => [2 * Number(groups[markName + at]), { ...automaton, isNegated }]),
  );
  const states = inner.reduce((sum, one) => sum + one.states, compiled.programSize());
  return { compiled, automaton: { program: compiled.re2().prog, lookaheads }, states };
}

function endOfGroup(tokens: readonly string[], start: number): number {
  for (let at = start, depth = 0; at < tokens.length; at++) {
    if (tokens[at]?.startsWith("(")) depth++;
    else if (tokens[at] === ")" && --depth === 0) return at;
  }
  throw new Error("missing closing )");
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
  if ((program.startCond() & assertions.beginText) === 0) return undefined;
  const seen = new Set<string>();
  let [width, visits] = [0, 0];
  for (let entered = [program.start]; visits < maxVisits;) {
    const name = entered.sort().join();
    if (seen.has(name)) return width;
    seen.add(name);
    const active = new Set(entered);
    entered = [];
    for (const state of active) {
      const { op = ops.fail, out = 0, arg = 0 } = program.inst[state] ?? {};
      if (op >= ops.firstCharacter) entered.push(out);
      else if (op !== ops.fail && op !== ops.match) active.add(out);
      if (op <= ops.lastBranch) active.add(arg);
    }
    width = Math.max(width, active.size);
    visits += active.size + 1;
  }
  return undefined;
}
