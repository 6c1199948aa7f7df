// Decides whether a chaos run passed, and prints its results as text or JSON.
// - Passing requires evidence: acknowledged writes, every requested fault, and enough operations for each check.
// - A fault that this machine does not support is reported as skipped and does not fail the run.

import type { IncidentLine } from "../../../cluster/monitoring/collector/decoders.js";
import { median, printProgress, printTable, secondsText, spreadText } from "../live/figures.js";
import type { MoveCount } from "../live/mover.js";
import { codesOf, countOf } from "../workload/keys/checks.js";
import { type Entry, isRefusal } from "../workload/keys/history.js";
import type { ReceiptCount } from "../workload/keys/receipts.js";
import { type CheckResult, describe, passed } from "../workload/verdict.js";
import type { InjectionResult } from "./injector.js";

export interface Outcome {
  readonly seed: number;
  readonly history: readonly Entry[];
  readonly receipts: ReceiptCount;
  /** Rows inserted during overloads. */
  readonly flood: ReceiptCount;
  readonly verdicts: readonly CheckResult[];
  /** Rows whose last read contradicts an acknowledged write. */
  readonly lost: readonly string[];
  /** The requested kinds of faults. */
  readonly asked: readonly string[];
  /** Requested faults that this machine does not support, with the reason. */
  readonly impossible: ReadonlyMap<string, string>;
  readonly healed: readonly InjectionResult[];
  /** Undefined without `--moves`. */
  readonly moves?: MoveCount | undefined;
  readonly incidents: readonly IncidentLine[];
}

/** Returns one message for each reason why the run failed. */
export function failureReasons(outcome: Outcome): readonly string[] {
  const { receipts, flood, verdicts, lost, healed } = outcome;
  const rows = [...[receipts, flood].map((count) => count.lost + count.strange), lost.length];
  const bad = rows.reduce((sum, count) => sum + count, 0);
  return [
    ...(bad === 0 ? [] : [`${bad} rows lost or unexpected`]),
    ...(receipts.acknowledged === 0 ? ["nothing was written"] : []),
    ...verdicts.filter((verdict) => !passed(verdict)).map(describe),
    ...neverInjected(outcome).map((name) => `${name} was requested but never injected; increase --duration`),
    ...healed
      .filter(({ recoveredMs }) => recoveredMs === undefined)
      .map(({ kinds }) => `no recovery: ${nameOf(kinds)}`),
    ...(outcome.moves === undefined || moved(outcome.moves) > 0 ? [] : ["no move completed"]),
    ...healed.flatMap(({ unheard }) => unheard.map((alarm) => `not reported: ${alarm}`)),
  ];
}

/** Rejections by a row condition are normal outcomes. */
function failureCodes(history: readonly Entry[]): Readonly<Record<string, number>> {
  return codesOf(history.filter(({ output }) => output.op === "fault" && !isRefusal(output.code)));
}

function moved({ ended }: MoveCount): number {
  return [...ended].reduce((sum, [end, count]) => sum + (end.endsWith(" done") ? count : 0), 0);
}

function countsText(counts: ReadonlyMap<string, number>): string {
  return [...counts].map(([name, count]) => `${name} ${count}`).join(", ");
}

function neverInjected({ asked, impossible, healed }: Outcome): string[] {
  return asked.filter((name) => !impossible.has(name) && !healed.some(({ kinds }) => kinds.includes(name)));
}

export function printJson(outcome: Outcome): void {
  const { seed, history, receipts, flood, verdicts, lost, incidents, impossible } = outcome;
  const recoveryMs = Object.fromEntries(
    [...byFault(outcome.healed)].map(([scheduled, times]) => [
      scheduled,
      times.map(({ recoveredMs }) => recoveredMs ?? null),
    ]),
  );
  const facts = {
    passed: failureReasons(outcome).length === 0,
    failings: failureReasons(outcome),
    seed,
    writes: countOf(history, true),
    reads: countOf(history, false),
    receipts,
    flood,
    lost,
    codes: failureCodes(history),
    struck: Object.fromEntries(injections(outcome)),
    notTried: Object.fromEntries(impossible),
    recoveryMs,
    ...(outcome.moves === undefined
      ? {}
      : { moves: Object.fromEntries(outcome.moves.ended), movesRefused: Object.fromEntries(outcome.moves.refused) }),
    verdicts,
    incidents,
  };
  process.stdout.write(`${JSON.stringify(facts, null, 2)}\n`);
}

export function printOutcome(outcome: Outcome): void {
  const { history, receipts, flood, verdicts, lost, healed, incidents } = outcome;
  const writes = countOf(history, true);
  const reads = countOf(history, false);
  const inserted = (name: string, count: ReceiptCount) =>
    [name, count.acknowledged, 0, count.failed, count.unknown, count.lost + count.strange] as const;
  printTable(
    ["", "acknowledged", "rejected", "failed", "unknown", "lost"],
    [
      ["writes to shared rows", writes.acknowledged, writes.refused, writes.failed, writes.unknown, lost.length],
      inserted("rows inserted once", receipts),
      ...(flood.acknowledged + flood.failed + flood.unknown === 0 ? [] : [inserted("… in overloads", flood)]),
      ["reads, scans, counts", reads.acknowledged, reads.refused, reads.failed, reads.unknown, "-"],
    ],
  );
  printTable(
    ["fault", "times", "lasted", "time from injection to recovery"],
    [...byFault(healed)].map(([scheduled, times]) => [
      scheduled,
      times.length,
      lastedText(times),
      spreadText(times.map(({ recoveredMs }) => recoveredMs)),
    ]),
  );
  printProgress(`injected: ${[...injections(outcome)].map(([name, count]) => `${name} ${count}`).join(", ")}`);
  if (outcome.moves !== undefined)
    printProgress(
      `moves: ${countsText(outcome.moves.ended)}; requests rejected: ${countsText(outcome.moves.refused) || "none"}`,
    );
  for (const [name, why] of outcome.impossible) printProgress(`SKIPPED: ${name}: ${why}`);
  for (const verdict of verdicts) {
    printProgress(describe(verdict));
    for (const violation of verdict.violations.slice(0, 5)) printProgress(`  ${violation}`);
  }
  for (const example of [...lost.slice(0, 10), ...receipts.examples, ...flood.examples])
    printProgress(`lost or unexpected: ${example}`);
  const codes = Object.entries(failureCodes(history)).map(([code, count]) => `${code} ${count}`);
  if (codes.length > 0) printProgress(`failed operations by last error: ${codes.join(", ")}`);
  for (const { node, what, outcome: end, fragments, note } of incidents)
    printProgress(`incident at ${node}: ${what}, ${end}, fragments ${fragments.join(" ")}: ${note}`);
}

/** Counts the injections of each requested fault, alone or combined. */
function injections({ asked, healed }: Outcome): ReadonlyMap<string, number> {
  return new Map(asked.map((name) => [name, healed.filter(({ kinds }) => kinds.includes(name)).length]));
}

function lastedText(times: readonly InjectionResult[]): string {
  const lasted = times.map(({ lastedMs }) => lastedMs).filter((ms) => ms > 0);
  return lasted.length === 0 ? "-" : secondsText(median(lasted));
}

function byFault(healed: readonly InjectionResult[]): ReadonlyMap<string, readonly InjectionResult[]> {
  const injected = new Map<string, InjectionResult[]>();
  for (const one of healed) injected.set(nameOf(one.kinds), [...(injected.get(nameOf(one.kinds)) ?? []), one]);
  return injected;
}

/** Names a combination of faults, such as `node` or `node + nats`. */
function nameOf(kinds: readonly string[]): string {
  return kinds.join(" + ");
}
