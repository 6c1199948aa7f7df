// Collects the results of the limits profile. A violation ends only its own check, so that one run lists all of them.

import { FaultError, type Key } from "../../../cluster/client/index.js";
import type { CheckResult } from "../workload/verdict.js";
import { canonical, type Doc, excerpt, isIntact } from "./documents.js";

const checks = ["limits", "replies", "reads", "feeds", "copies", "backups", "deletes", "recovery"] as const;
export type Check = (typeof checks)[number];

export interface StoredRow {
  readonly key: Key;
  readonly doc: Doc;
}

export class Verdicts {
  private readonly outcomes: { readonly check: Check; readonly violation?: string }[] = [];

  constructor(private readonly log: (line: string) => void) {}

  /** Runs `work`, which throws to report a violation. Returns whether it passed. */
  async check(check: Check, subject: string, work: () => unknown): Promise<boolean> {
    try {
      await work();
      this.outcomes.push({ check });
      return true;
    } catch (error) {
      const violation = `${subject}: ${errorText(error)}`;
      this.outcomes.push({ check, violation });
      this.log(`VIOLATION of ${check}: ${violation}`);
      return false;
    }
  }

  violationCount(): number {
    return this.outcomes.filter(({ violation }) => violation !== undefined).length;
  }

  /** Lists the checks that were applied. */
  results(): readonly CheckResult[] {
    return checks.flatMap((checker) => {
      const own = this.outcomes.filter(({ check }) => check === checker);
      const violations = own.flatMap(({ violation }) => violation ?? []);
      return own.length === 0 ? [] : { checker, unit: "checks", judged: own.length, needed: 1, violations };
    });
  }
}

export function errorText(error: unknown): string {
  if (error instanceof FaultError) return `${error.code}: ${error.message}`;
  return error instanceof Error ? error.message : String(error);
}

function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof FaultError && codes.includes(error.code);
}

/** For `catch`: treats these error codes as success. */
export function ignoring(...codes: readonly string[]): (error: unknown) => undefined {
  return (error) => {
    if (!hasCode(error, ...codes)) throw error;
  };
}

export function expectEqual(what: string, actual: unknown, expected: unknown): void {
  if (canonical(actual) !== canonical(expected))
    throw new Error(`${what} is ${excerpt(actual)} instead of ${excerpt(expected)}`);
}

/** Throws unless `actual` has exactly the rows of `expected`, each once, and they were written for `table`. */
export function expectRows(table: string, actual: Iterable<StoredRow>, expected: Iterable<StoredRow>): void {
  const unseen = new Map([...expected].map((row) => [canonical(row.key), row]));
  const count = unseen.size;
  const wrong: Record<"damaged or foreign" | "unexpected" | "different", Key[]> = {
    "damaged or foreign": [],
    unexpected: [],
    different: [],
  };
  for (const { key, doc } of actual) {
    const row = unseen.get(canonical(key));
    unseen.delete(canonical(key));
    if (!isIntact(table, key, doc)) wrong["damaged or foreign"].push(key);
    else if (row === undefined) wrong.unexpected.push(key);
    else if (canonical(row.doc) !== canonical(doc)) wrong.different.push(key);
  }
  const problems = Object.entries({ ...wrong, missing: [...unseen.values()].map(({ key }) => key) })
    .filter(([, keys]) => keys.length > 0)
    .map(([kind, keys]) => `${keys.length} ${kind} (such as ${excerpt(keys[0])})`);
  if (problems.length > 0) throw new Error(`expected ${count} rows; ${problems.join(", ")}`);
}
