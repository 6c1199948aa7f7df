// Implements `foreshard verify TABLE[/FRAGMENT]`, which compares all replicas and reports the result per fragment.
// Exits with 1 if replicas differ or a comparison times out.
// Each primary compares a few fragments at a time, so a cancelled command leaves little work behind.

import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { type Client, FaultError, type VerifyInfo } from "../../cluster/client/index.js";
import { Steps } from "../../cluster/client/steps.js";
import { exitCodes } from "./failure.js";
import { interruptible } from "./long-operation.js";
import { fragmentArgument } from "./move-lines.js";
import { note, writeJson, writeTable } from "./output.js";
import { startShare } from "./progress.js";
import { acting, type CommonOptions, withClient, withCommon } from "./session.js";

const tuning = {
  pollIntervalMs: 200,
  /** The request is repeated because a new primary would not know about it. */
  resendIntervalMs: 3000,
  /** What one primary compares at a time. A larger fragment is compared alone. */
  fragmentsAtOnce: 32,
  bytesAtOnce: 64 * 1024 * 1024,
  /** Without `--deadline`, each fragment gets this long, plus the time to read it at the lowest rate. */
  baseTimeoutMs: 120_000,
  minBytesPerMs: 250,
} as const;

export function addVerifyCommand(program: Command): void {
  withCommon(program.command("verify").argument("<table>", "TABLE, or TABLE/FRAGMENT such as users/16"))
    .description("compare the replicas of each fragment at the same LSN; exits with 1 if they differ")
    .action(acting(verify));
}

async function verify(what: string, options: CommonOptions): Promise<void> {
  const { table, fragment } = what.includes("/") ? fragmentArgument(what) : { table: what, fragment: undefined };
  const lines = await withClient(options, (client) =>
    interruptible("no fragment was compared", (signal) => compare(client, table, fragment, options, signal)),
  );
  if (lines === undefined) return;
  const bad = lines.some(({ result }) => result !== "same");
  if (bad) process.exitCode = exitCodes.fault;
  if (options.json === true) return writeJson({ table, same: !bad, fragments: lines });
  await writeTable(
    ["FRAGMENT", "RESULT", "COPIES", "AT LSN", "AGREE", "DIFFER"],
    lines.map(({ fragment: id, result, copies, verified }) => [
      id,
      result,
      `${verified?.agree.length ?? 0} of ${copies}`,
      verified?.lsn ?? "",
      verified?.agree.join(" ") ?? "",
      verified?.differ.map(({ node, from, to }) => `${node}: ${from}${to === "" ? "" : ` to ${to}`}`).join("; ") ?? "",
    ]),
  );
}

interface Line extends VerifyInfo {
  readonly result: "same" | "DIFFERENT" | "not compared in time" | "not all answered";
}

/** A comparison that this command has requested. Only a result after `lsn` counts. */
interface Comparison {
  lsn: number;
  readonly endMs: number;
  readonly askedMs: number;
  /** Kept, because a failover erases it from the leader's report. */
  result?: VerifyInfo;
  /** `result` lacks a replica, and a later one is awaited. */
  isRepeated?: boolean;
}

/** After `signal` or the deadline, returns the results so far. */
export async function compare(
  client: Client,
  table: string,
  fragment: number | undefined,
  options: CommonOptions,
  signal?: AbortSignal,
): Promise<readonly Line[]> {
  signal?.throwIfAborted();
  const endMs = performance.now() + (options.deadline ?? Number.POSITIVE_INFINITY);
  const steps = new Steps({});
  const goesOn = (): boolean => signal?.aborted !== true && performance.now() < endMs;
  const ask = (id: number | undefined, begin: boolean) =>
    steps.run(() => client.cluster.verify(table, id, begin), goesOn);
  const begun = new Map<number, Comparison>();
  const request = async ({ fragment: id, lsn, bytes = 0 }: VerifyInfo): Promise<void> => {
    const nowMs = performance.now();
    const timeoutMs = options.deadline ?? tuning.baseTimeoutMs + bytes / tuning.minBytesPerMs;
    const comparison = begun.get(id) ?? { lsn, endMs: nowMs + timeoutMs, askedMs: Number.NEGATIVE_INFINITY };
    if (nowMs - comparison.askedMs < tuning.resendIntervalMs) return;
    begun.set(id, { ...comparison, askedMs: nowMs });
    await ask(id, true).catch((error: unknown) => {
      const wasMerged = error instanceof FaultError && error.code === "UNKNOWN_FRAGMENT";
      if (!wasMerged) throw error;
    });
  };
  const bar = startShare(options.json !== true, `verifying ${table}`);
  try {
    for (let before: readonly VerifyInfo[] = []; ;) {
      const lines = await ask(fragment, false);
      forgetMerged(before, lines, begun);
      before = lines;
      noteResults(lines, begun);
      await repeatIncomplete(client, begun, options);
      const open = lines.filter((line) => isOpen(begun.get(line.fragment)));
      if (open.length === 0 || !goesOn()) return lines.map((line) => lineOf(line, begun.get(line.fragment)?.result));
      bar.update(1 - open.length / lines.length);
      for (const line of admitted(open)) await request(line);
      await pause(tuning.pollIntervalMs);
    }
  } finally {
    bar.end();
  }
}

function noteResults(lines: readonly VerifyInfo[], begun: Map<number, Comparison>): void {
  for (const line of lines) {
    const comparison = begun.get(line.fragment);
    if (comparison === undefined) continue;
    // A new leader reports 0 until it has heard from the primary.
    comparison.lsn ||= line.lsn;
    if ((line.verified?.lsn ?? 0) > comparison.lsn && awaitsResult(comparison))
      Object.assign(comparison, { result: line, isRepeated: false });
  }
}

/** A move compares only its source and destination, and a replica that is still being copied cannot answer. */
async function repeatIncomplete(client: Client, begun: Map<number, Comparison>, options: CommonOptions): Promise<void> {
  for (const [fragment, comparison] of begun) {
    const { result, isRepeated, endMs } = comparison;
    if (!result?.verified || isRepeated !== false || performance.now() >= endMs) continue;
    if (lineOf(result, result).result !== "not all answered") continue;
    const listed = await client.cluster.nodes().catch(() => undefined);
    if (listed?.nodes.some(({ state }) => state === "down") !== false) return;
    const { agree, lsn } = result.verified;
    if (options.json !== true)
      note(`comparing fragment ${fragment} again: ${agree.length} of ${result.copies} answered`);
    Object.assign(comparison, { lsn, isRepeated: true });
  }
}

function awaitsResult({ result, isRepeated }: Comparison): boolean {
  return result === undefined || isRepeated === true;
}

/** A fragment that has absorbed its right neighbour has new rows, so it is compared again. Lines are in key order. */
function forgetMerged(before: readonly VerifyInfo[], now: readonly VerifyInfo[], begun: Map<number, Comparison>): void {
  const live = new Set(now.map(({ fragment }) => fragment));
  for (const [at, { fragment }] of before.entries()) {
    const right = before[at + 1];
    if (right !== undefined && !live.has(right.fragment)) begun.delete(fragment);
  }
}

function isOpen(comparison: Comparison | undefined): boolean {
  return comparison === undefined || (awaitsResult(comparison) && performance.now() < comparison.endMs);
}

/** The first fragments of each primary. */
function admitted(open: readonly VerifyInfo[]): readonly VerifyInfo[] {
  const loads = new Map<string, { readonly count: number; readonly total: number }>();
  return open.filter(({ primary, bytes = 0 }) => {
    const { count = 0, total = 0 } = loads.get(primary) ?? {};
    loads.set(primary, { count: count + 1, total: total + bytes });
    return count === 0 || (count < tuning.fragmentsAtOnce && total + bytes <= tuning.bytesAtOnce);
  });
}

function lineOf(latest: VerifyInfo, compared: VerifyInfo | undefined): Line {
  if (!compared?.verified) return { ...latest, result: "not compared in time" };
  const { verified, copies } = compared;
  if (verified.differ.length > 0) return { ...compared, result: "DIFFERENT" };
  return { ...compared, result: verified.agree.length < copies ? "not all answered" : "same" };
}
