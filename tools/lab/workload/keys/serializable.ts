// Checks strict serializability of list-append transactions (Elle; Kingsbury and Alvaro, VLDB 2020). Elements are
// unique, so each list reveals the order of its writers and each read reveals which writes it saw. A cycle in the
// dependency graph, including real-time edges, is a violation.

import type { CheckResult } from "../verdict.js";

export interface ListTransaction {
  /** Identifies the transaction in violation reports. */
  readonly name: string;
  /** The contents read from each list. */
  readonly reads: ReadonlyMap<string, readonly string[]>;
  /** The element appended to each list. */
  readonly appends: ReadonlyMap<string, string>;
  readonly begunMs: number;
  /** Infinity if the commit was never acknowledged. */
  readonly endedMs: number;
  readonly ending: "ok" | "fail" | "unknown";
}

/** `lists` holds the final contents of each list. */
export function checkSerializable(
  transactions: readonly ListTransaction[],
  lists: ReadonlyMap<string, readonly string[]>,
  needed: number,
): CheckResult {
  const violations: string[] = [];
  const wrote = new Map<string, ListTransaction>();
  for (const one of transactions) for (const [list, element] of one.appends) wrote.set(`${list}/${element}`, one);
  const places = new Map<string, number>();
  for (const [list, elements] of lists)
    for (const [at, element] of elements.entries()) {
      const place = `${list}/${element}`;
      if (places.has(place)) violations.push(`${element} occurs twice in ${list}`);
      places.set(place, at);
      if (!wrote.has(place)) violations.push(`${element} in ${list} was never written`);
    }
  const happened = transactions.filter((one) => tookEffect(one, places, violations));
  const after = new Map<ListTransaction, Set<ListTransaction>>(happened.map((one) => [one, new Set()]));
  const order = (before: ListTransaction | undefined, then: ListTransaction | undefined): void => {
    if (before !== undefined && then !== undefined && before !== then) after.get(before)?.add(then);
  };
  for (const [list, elements] of lists)
    for (let at = 1; at < elements.length; at++)
      order(wrote.get(`${list}/${elements[at - 1]}`), wrote.get(`${list}/${elements[at]}`));
  for (const one of happened)
    for (const [list, seen] of one.reads) {
      const whole = lists.get(list) ?? [];
      if (seen.some((element, at) => element !== whole[at])) {
        violations.push(`${one.name} read ${list} as ${seen.slice(-3).join(" ")}, a state that never existed`);
        continue;
      }
      order(wrote.get(`${list}/${seen.at(-1)}`), one);
      order(one, wrote.get(`${list}/${whole[seen.length]}`));
    }
  for (const one of happened) for (const other of happened) if (one.endedMs < other.begunMs) after.get(one)?.add(other);
  const cycle = findCycle(after);
  if (cycle !== undefined) violations.push(`no serial order explains ${cycle.map(({ name }) => name).join(" → ")}`);
  return {
    checker: "transactions are serializable",
    unit: "transactions",
    judged: happened.length,
    needed,
    violations,
  };
}

/** Returns whether the transaction took effect. Reports partial effects, and effects that contradict its reply. */
function tookEffect(
  { name, appends, ending }: ListTransaction,
  places: ReadonlyMap<string, number>,
  violations: string[],
): boolean {
  const found = [...appends].filter(([list, element]) => places.has(`${list}/${element}`)).length;
  if (found > 0 && found < appends.size)
    violations.push(`${name} was partly applied: ${found} of ${appends.size} writes`);
  if (appends.size === 0) return ending === "ok";
  if (ending === "ok" && found === 0) violations.push(`${name} was acknowledged but not applied`);
  if (ending === "fail" && found > 0) violations.push(`${name} was rejected but applied`);
  return found > 0;
}

function findCycle(after: ReadonlyMap<ListTransaction, ReadonlySet<ListTransaction>>): ListTransaction[] | undefined {
  const done = new Set<ListTransaction>();
  for (const start of after.keys()) {
    if (done.has(start)) continue;
    const path: { readonly at: ListTransaction; readonly left: Iterator<ListTransaction> }[] = [];
    const onPath = new Set<ListTransaction>();
    const enter = (at: ListTransaction): void => {
      path.push({ at, left: (after.get(at) ?? new Set<ListTransaction>()).values() });
      onPath.add(at);
    };
    enter(start);
    for (let top = path.at(-1); top !== undefined; top = path.at(-1)) {
      const next = top.left.next();
      if (next.done === true) {
        done.add(top.at);
        onPath.delete(top.at);
        path.pop();
      } else if (onPath.has(next.value)) {
        const names = path.map(({ at }) => at);
        return [...names.slice(names.indexOf(next.value)), next.value];
      } else if (!done.has(next.value)) enter(next.value);
    }
  }
  return undefined;
}
