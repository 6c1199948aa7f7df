// Checks goodput, leases, deadlines, memory, recovery and fairness when demand exceeds capacity.

import { mebibytes, percent, printProgress } from "../live/figures.js";
import { type Finding, requirement, target } from "../live/findings.js";
import { observing } from "../live/loops.js";
import { readBackText } from "../load/generator.js";
import type { Path } from "../load/peers/peer.js";
import type { Clients } from "../load/processes.js";
import {
  errorsText,
  type SecondStats,
  type Summary,
  summarize,
  summaryText,
  unexpectedErrors,
} from "../load/statistics.js";
import { puts, type Workload } from "../load/workloads.js";
import type { Testbed } from "./testbed.js";

export interface Flood {
  readonly testbed: Testbed;
  readonly generator: Clients;
  readonly workload: Workload;
  readonly via: Path;
  readonly deadlineMs: number;
  /** The cluster's highest goodput, and the multiple of it that is offered. */
  readonly peak: number;
  readonly times: number;
  readonly seconds: number;
}

const peakSearch = { callers: [128, 512, 2048], seconds: 3 };
const minGoodput = 0.7;
/** The share of the intended requests that the generator must send for an overload to count. */
const minSentShare = 0.9;
const baselineSeconds = 4;
/** Recovery is the first of `steadySeconds` consecutive normal seconds. */
const recovery = { maxSeconds: 5, steadySeconds: 3 };
/** Growth is measured from the middle third of the overload to the last. In a shorter one, heaps are still growing. */
const memory = { maxGrowth: 1.1, minSeconds: 60, sampleMs: 2000 };
const light = { rate: 100, rows: 200 };
const bulk = { callers: 768, deadlineMs: 60_000 };

/** The best goodput of several closed loops. */
export async function findPeak(generator: Clients, workload: Workload): Promise<number> {
  let peak = 0;
  for (const callers of peakSearch.callers) {
    const seconds = await generator.run(workload, { callers, seconds: peakSearch.seconds });
    peak = Math.max(peak, report(`${callers} callers`, seconds.slice(1)).goodput);
  }
  if (peak === 0) throw new Error("no request succeeded");
  return peak;
}

export async function checkGoodput(flood: Flood): Promise<readonly Finding[]> {
  const { testbed, generator, workload, via, deadlineMs, peak, times, seconds } = flood;
  const writer = await testbed.generator({ via, rows: light.rows, keyPrefix: "verified/", isVerified: true });
  await writer.load();
  const before = await generator.run(workload, { rate: peak / 2, seconds: baselineSeconds });
  const baseline = report("half the peak", before.slice(1));
  const bytesByThird = [0, 0, 0];
  const sampleMemory = async (elapsed: number): Promise<void> => {
    const third = Math.floor((3 * elapsed) / seconds);
    if (third < 3 && seconds >= memory.minSeconds)
      bytesByThird[third] = Math.max(bytesByThird[third] ?? 0, await testbed.memoryBytes());
  };
  const steps = [
    { rate: times * peak, seconds },
    { rate: peak / 2, seconds: recovery.maxSeconds + recovery.steadySeconds },
  ];
  const [, results] = await writer.during(puts, { rate: lightRate(peak) }, () =>
    observing(generator.run(workload, ...steps), sampleMemory, memory.sampleMs),
  );
  const whole = summarize(results);
  const rows = await writer.readBack();
  await writer.end();
  return [
    ...goodputFindings(requirement, report("overload", results.slice(0, seconds)), peak, times),
    await testbed.checkLeases(),
    requirement(
      "every request gets a result or a transient error by its deadline plus 1 s",
      `slowest ${whole.maxMs.toFixed(0)} ms; deadline ${deadlineMs} ms; ${unexpectedErrors(whole)} other errors`,
      whole.maxMs <= deadlineMs + 1000 && unexpectedErrors(whole) === 0,
    ),
    ...(seconds >= memory.minSeconds ? [memoryFinding(bytesByThird)] : []),
    recoveryFinding(results.slice(seconds), baseline.p99Ms),
    requirement(
      "no acknowledged write is lost",
      readBackText(rows),
      rows.acknowledged > 0 && rows.lost + rows.unread === 0,
    ),
  ];
}

export async function checkFivefold({
  testbed,
  generator,
  workload,
  peak,
  seconds,
}: Flood): Promise<readonly Finding[]> {
  const results = await generator.run(workload, { rate: 5 * peak, seconds: Math.min(seconds, 15) });
  return [
    ...goodputFindings(target, report("overload", results), peak, 5),
    { ...(await testbed.checkLeases()), kind: "target" },
  ];
}

/** Through the library, both tenants' requests come from one user. Through a router, each has its own credential. */
export async function checkTenants(flood: Flood): Promise<readonly Finding[]> {
  const { testbed, via, deadlineMs } = flood;
  const { admin } = testbed.client;
  const table = "tenants";
  await admin.createTable({ name: table, tenantKey: "prefix:/", deadlineMs: 30_000 });
  const open = async (tenant: string, rows: number): Promise<Clients> => {
    const login = via === "router" ? await admin.addTenantCredential({ tenant }) : testbed.cluster.login;
    const clients = await testbed.generator({ via, login, table, rows, keyPrefix: `${tenant}/`, deadlineMs });
    await clients.load();
    return clients;
  };
  const [generator, quiet] = await Promise.all([open("heavy", 10 * light.rows), open("light", light.rows)]);
  return checkLightClient("tenant", { ...flood, generator }, quiet).finally(() => generator.end());
}

export async function checkUsers(flood: Flood): Promise<readonly Finding[]> {
  const { testbed, via, deadlineMs } = flood;
  const login = await testbed.client.admin.addUser({ user: "light", role: "writer" });
  return checkLightClient("user", flood, await testbed.generator({ login, via, deadlineMs }));
}

export async function checkBulkLoad(testbed: Testbed, via: Path, rows: number): Promise<readonly Finding[]> {
  const { callers, deadlineMs } = bulk;
  const table = "orders";
  await testbed.client.admin.createTable({ name: table, deadlineMs });
  const generator = await testbed.generator({ via, table, rows, documents: "orders", deadlineMs });
  const load = report("load", await generator.load(callers));
  const criterion = `${callers} callers with a ${deadlineMs / 1000} s deadline load ${rows} rows without an error`;
  const measured = `${load.goodput.toFixed(0)} rows/s, slowest ${load.maxMs.toFixed(0)} ms, ${errorsText(load)}`;
  return [requirement(criterion, measured, load.failed === 0, load), await testbed.checkLeases()];
}

/** The light client's normal latency is measured while the other sends half of the peak. */
async function checkLightClient(kind: string, flood: Flood, client: Clients): Promise<readonly Finding[]> {
  const { testbed, generator, workload, peak, times, seconds } = flood;
  const [own, other] = await Promise.all([
    client.run(workload, { rate: lightRate(peak), seconds: baselineSeconds + seconds }),
    generator.run(workload, { rate: peak / 2, seconds: baselineSeconds }, { rate: times * peak, seconds }),
  ]);
  await client.end();
  const normal = summarize(own.slice(1, baselineSeconds));
  const flooded = report(`light ${kind}`, own.slice(baselineSeconds));
  const { sent } = report(`flooding ${kind}`, other.slice(baselineSeconds));
  return [
    requirement(
      `a flooding ${kind} fails no request of a light ${kind}`,
      `${flooded.succeeded} succeeded, ${errorsText(flooded)}; the flood was ${(sent / peak).toFixed(1)} times the peak`,
      flooded.failed === 0 && sent > peak,
      { normal, flooded },
    ),
    target(
      `the light ${kind}'s p99 at most doubles`,
      `${normal.p99Ms.toFixed(0)} ms, then ${flooded.p99Ms.toFixed(0)} ms`,
      flooded.overallP99Ms <= 2 * normal.p99Ms,
    ),
    await testbed.checkLeases(),
  ];
}

export function goodputFindings(kind: typeof target, load: Summary, peak: number, times: number): Finding[] {
  return [
    kind(
      `the client offers ${times} times the peak`,
      `${load.sent.toFixed(0)}/s, ${(load.sent / peak).toFixed(1)} times`,
      load.sent >= minSentShare * times * peak,
    ),
    kind(
      `goodput is at least ${percent(minGoodput)} of the peak`,
      `${load.goodput.toFixed(0)}/s, ${percent(load.goodput / peak)} of ${peak.toFixed(0)}/s`,
      load.goodput >= minGoodput * peak,
      { ...load, peak },
    ),
  ];
}

function memoryFinding(bytesByThird: readonly number[]): Finding {
  const [, middle = Number.NaN, last = Number.NaN] = bytesByThird;
  const measured = `peak in each third: ${bytesByThird.map(mebibytes).join(", ")}`;
  return requirement("memory of cluster and client is bounded", measured, last <= memory.maxGrowth * middle);
}

/** Latency is normal when the p99 is at most twice the baseline, or 10 ms above it. */
export function recoveryFinding(seconds: readonly SecondStats[], baselineMs: number): Finding {
  const { maxSeconds, steadySeconds } = recovery;
  const limitMs = Math.max(2 * baselineMs, baselineMs + 10);
  const p99Ms = seconds.map((second) => summarize([second]).overallP99Ms);
  const first = p99Ms.findIndex(
    (_, at) => p99Ms.slice(at, at + steadySeconds).filter((ms) => ms <= limitMs).length === steadySeconds,
  );
  return requirement(
    `latency recovers within ${maxSeconds} s`,
    `p99 ${first < 0 ? "did not stay" : `after ${first} s stayed`} below ${limitMs.toFixed(0)} ms`,
    Number.isFinite(baselineMs) && first >= 0 && first <= maxSeconds,
    { baselineMs, p99Ms },
  );
}

function lightRate(peak: number): number {
  return Math.min(light.rate, peak / 20);
}

function report(name: string, seconds: readonly SecondStats[]): Summary {
  const summary = summarize(seconds);
  printProgress(`  ${name}: ${summaryText(summary)}`);
  if (summary.failed > 0)
    printProgress(`    goodput by second: ${seconds.map(({ completed }) => completed).join(" ")}`);
  return summary;
}
