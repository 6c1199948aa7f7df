// The verdict for a cluster without a bottleneck whose requests are nevertheless slow, rejected or failing.
// - Any symptom in the last sample rules out the state `ok`.
// - Only one that recurs gets a remedy, which makes it a warning and rules out fewer nodes.

import { missesObjective, type Pressure } from "../../prediction/load/pressure.js";
import type { HealthVerdict, Symptom } from "./report.js";
import type { HealthSignals } from "./signals.js";

interface Reported extends Partial<HealthSignals> {
  readonly id: string;
  readonly pressure?: Pressure | undefined;
}

interface Finding {
  readonly symptom: Symptom;
  readonly text: string;
  /** Empty unless the symptom recurs. */
  readonly remedy: string;
}

export type Symptoms = Pick<HealthVerdict, "summary" | "evidence" | "remedy" | "symptom">;

/** Rejections below `minShedQps` are reported, but cause no warning. */
export function symptomsOf(nodes: readonly Reported[], unavailable: number, minShedQps: number): Symptoms | undefined {
  const [main, ...others] = [outage(unavailable), rejections(nodes, minShedQps), failures(nodes), latency(nodes)]
    .filter((finding) => finding !== undefined)
    .sort((a, b) => Number(a.remedy === "") - Number(b.remedy === ""));
  if (main === undefined) return undefined;
  return { symptom: main.symptom, summary: main.text, remedy: main.remedy, evidence: others.map(({ text }) => text) };
}

function outage(fragments: number): Finding | undefined {
  if (fragments === 0) return undefined;
  return {
    symptom: "failures",
    text: `Requests fail for ${fragments === 1 ? "1 fragment" : `${fragments} fragments`} whose primary is down`,
    remedy: "Start the nodes that foreshard nodes shows as down",
  };
}

function rejections(nodes: readonly Reported[], minShedQps: number): Finding | undefined {
  const recurring = sum(nodes, ({ unexplainedShedQps = 0 }) => unexplainedShedQps);
  if (recurring >= minShedQps)
    return {
      symptom: "rejections",
      text: `${rateText(recurring)} queries/s are rejected, although no node is short of CPU or disk`,
      remedy: "Check the CPU and network of the NATS servers, and the network between them and the clients",
    };
  const last = sum(
    nodes,
    ({ pressure, senders = [] }) => (pressure?.shedQps ?? 0) + sum(senders, (one) => one.shedQps),
  );
  if (last === 0) return undefined;
  return { symptom: "rejections", text: `${rateText(last)} queries/s were rejected recently`, remedy: "" };
}

function failures(nodes: readonly Reported[]): Finding | undefined {
  const qps = sum(nodes, ({ failedQps, pressure }) => failedQps ?? pressure?.failedQps ?? 0);
  if (qps === 0) return undefined;
  const recurs = nodes.some(({ failedQps }) => failedQps !== undefined);
  return {
    symptom: "failures",
    text: `${rateText(qps)} attempts/s failed recently`,
    remedy: recurs ? "Run foreshard doctor and foreshard incidents, and check the nodes' logs" : "",
  };
}

function latency(nodes: readonly Reported[]): Finding | undefined {
  const [worst] = nodes
    .flatMap(({ id, pressure, slow = pressure }) =>
      slow !== undefined && missesObjective(slow) ? { ...slow, id, ms: Math.max(slow.latencyMs, slow.queueMs) } : [],
    )
    .sort((a, b) => b.ms - a.ms);
  if (worst === undefined) return undefined;
  const remedy =
    "Check for other load on the machines and for slow disks or NATS servers, or raise --latency-objective";
  return {
    symptom: "latency",
    text: `The p99 latency on ${worst.id} was recently ${Math.round(worst.ms)} ms, above the objective of ${worst.objectiveMs} ms`,
    remedy: nodes.some(({ slow }) => slow !== undefined) ? remedy : "",
  };
}

function rateText(perSecond: number): string {
  return perSecond >= 10 ? perSecond.toFixed(0) : perSecond.toPrecision(2);
}

export function sum<T>(items: readonly T[], amountOf: (item: T) => number): number {
  return items.reduce((total, item) => total + amountOf(item), 0);
}
