// Matches patterns with lookahead, which RE2 lacks but generated schemas use.
// Each lookahead is compiled on its own, and an empty group marks its place. The automaton is simulated for all states
// at once, so nothing backtracks, but each lookahead may read the rest of the text again. Every step is charged.

export interface Instruction {
  readonly op: number;
  readonly out: number;
  readonly arg: number;
  matchRune(codePoint: number): boolean;
}

/** RE2's automaton. Its operation codes are those of Go's regexp/syntax, counted from 1. */
export interface Program {
  readonly start: number;
  readonly inst: readonly Instruction[];
  /** The assertions that hold at the start of every match. */
  startCond(): number;
}

export const ops = { lastBranch: 2, capture: 3, assertion: 4, fail: 5, match: 6, firstCharacter: 8 } as const;
export const assertions = { beginLine: 1, endLine: 2, beginText: 4, endText: 8, boundary: 16, noBoundary: 32 } as const;

export interface Automaton {
  readonly program: Program;
  /** By the argument of the instruction that opens the marking group. */
  readonly lookaheads: ReadonlyMap<number, Automaton & { readonly isNegated: boolean }>;
}

/** Whether a match begins at `from`, or anywhere if that is undefined. */
export function simulate(automaton: Automaton, text: string, charge: (steps: number) => void, from?: number): boolean {
  const { program, lookaheads } = automaton;
  const restarts = from === undefined && (program.startCond() & assertions.beginText) === 0;
  let entered = [program.start];
  for (let at = from ?? 0; entered.length > 0;) {
    const codePoint = text.codePointAt(at);
    const active = new Set(entered);
    entered = restarts ? [program.start] : [];
    for (const state of active) {
      const instruction = program.inst[state];
      if (instruction === undefined) continue;
      const { op, out, arg } = instruction;
      if (op === ops.match) return true;
      if (op >= ops.firstCharacter) {
        if (codePoint !== undefined && instruction.matchRune(codePoint)) entered.push(out);
        continue;
      }
      if (op === ops.fail || (op === ops.assertion && (arg & ~assertionsAt(text, at)) !== 0)) continue;
      const inner = op === ops.capture ? lookaheads.get(arg) : undefined;
      if (inner !== undefined && simulate(inner, text, charge, at) === inner.isNegated) continue;
      active.add(out);
      if (op <= ops.lastBranch) active.add(arg);
    }
    charge(active.size + 2);
    if (codePoint === undefined) return false;
    at += codePoint > 0xffff ? 2 : 1;
  }
  return false;
}

function assertionsAt(text: string, at: number): number {
  const [before, after] = [text[at - 1], text[at]];
  const { beginLine, endLine, beginText, endText, boundary, noBoundary } = assertions;
  const start = before === undefined ? beginText | beginLine : before === "\n" ? beginLine : 0;
  const end = after === undefined ? endText | endLine : after === "\n" ? endLine : 0;
  return start | end | (/\w/.test(before ?? "") === /\w/.test(after ?? "") ? noBoundary : boundary);
}
