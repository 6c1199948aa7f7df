// Measures availability by repeatedly probing each fragment with strong reads and writes.
// - Probes leave no rows: they read and delete an unused key. A delete is logged like any other write.
// - Recovery is the time after which all probes succeed within `slowMs`. A fragment that replies under its old lease
//   and then stops has not recovered.
// - `calibrate` adjusts `slowMs` to the machine's background load while the cluster is healthy. The interval between
//   probes grows by the same amount, because on a slow machine the probes would delay the recovery they measure.

import { setTimeout as sleep } from "node:timers/promises";
import * as z from "zod";
import type { ProbeKey } from "./locations.js";
import type { QueryClient } from "./query-client.js";

export interface ProberOptions {
  /** Interval between probes of one fragment, before calibration. */
  readonly pauseMs: number;
  /** A slower reply counts as an outage. */
  readonly slowMs: number;
  /** Recovery is confirmed by fast replies at least this long after the fault. Must exceed every lease. */
  readonly settleMs: number;
}

export interface Recovery {
  /** Time from the fault to recovery, or undefined on timeout. */
  readonly recoveredMs: number | undefined;
  /** Maximum probe latency since the fault. */
  readonly longestMs: number;
  /** The probe that was answered last, as `read of orders/16`. */
  readonly slowest: string;
  readonly fragments: number;
}

const defaultOptions: ProberOptions = { pauseMs: 120, slowMs: 300, settleMs: 3_500 };

type Kind = "read" | "write";

/** Successive probes of one type against one fragment. */
interface Chain {
  readonly key: ProbeKey;
  readonly kind: Kind;
  /** Start of the latest probe that succeeded within `slowMs`. */
  quickAtMs: number;
  /** Start of the probe in flight, or 0 if there is none. */
  beganMs: number;
  readonly outages: { beganMs: number; endedMs: number }[];
  longestMs: number;
  lastFault: string;
}

const minTryMs = 700;
const maxSlowMs = 1_500;
const betweenTriesMs = 20;
const outagesKept = 200;
const faultAnswer = z.object({ fault: z.object({ code: z.string() }) });

export class Prober {
  private readonly chains: Chain[];
  private stopped = false;
  private slowMs: number;
  private loops: Promise<void>[] = [];

  constructor(
    private readonly queryClient: QueryClient,
    keys: readonly ProbeKey[],
    private readonly options: ProberOptions = defaultOptions,
    kinds: readonly Kind[] = ["read", "write"],
  ) {
    this.slowMs = options.slowMs;
    this.chains = keys.flatMap((key) => kinds.map((kind) => emptyChain(key, kind)));
  }

  /** The current interval between probes of one fragment. */
  get pauseMs(): number {
    return this.options.pauseMs + this.slowMs - this.options.slowMs;
  }

  start(): void {
    this.stopped = false;
    this.loops = this.chains.map((chain, at) => this.loop(chain, (at / this.chains.length) * this.options.pauseMs));
  }

  async stop(): Promise<void> {
    this.stopped = true;
    await Promise.all(this.loops);
  }

  /** Observes probes for `forMs`, then sets `slowMs` to twice the maximum latency, within bounds, and returns it. */
  async calibrate(forMs: number): Promise<number> {
    for (const chain of this.chains) chain.longestMs = 0;
    await sleep(forMs);
    // On a slow machine, the slowest probes are still in flight.
    const inFlightMs = ({ beganMs }: Chain): number => (beganMs === 0 ? 0 : performance.now() - beganMs);
    const longestMs = Math.max(0, ...this.chains.flatMap((chain) => [chain.longestMs, inFlightMs(chain)]));
    this.slowMs = Math.min(maxSlowMs, Math.max(this.options.slowMs, 2 * longestMs));
    return this.slowMs;
  }

  /** Waits for all fragments to recover, for up to `limitMs` after the fault ends at `endedAtMs`. */
  async recovery(faultAtMs: number, limitMs: number, endedAtMs = faultAtMs): Promise<Recovery> {
    const settledAtMs = endedAtMs + this.options.settleMs;
    for (const chain of this.chains) chain.longestMs = 0;
    while (performance.now() < endedAtMs + limitMs) {
      await sleep(20);
      if (this.chains.every((chain) => chain.quickAtMs >= settledAtMs)) return this.verdict(faultAtMs);
    }
    const silent = this.chains.filter((chain) => chain.quickAtMs < settledAtMs);
    return { ...this.verdict(faultAtMs), recoveredMs: undefined, slowest: silent.slice(0, 3).map(nameOf).join(", ") };
  }

  private verdict(faultAtMs: number): Recovery {
    let last: { chain: Chain; endedMs: number } | undefined;
    let longestMs = Math.max(0, ...this.chains.map((chain) => chain.longestMs));
    for (const chain of this.chains) {
      for (const { beganMs, endedMs } of chain.outages) {
        if (endedMs <= faultAtMs) continue;
        longestMs = Math.max(longestMs, endedMs - Math.max(beganMs, faultAtMs));
        if (last === undefined || endedMs > last.endedMs) last = { chain, endedMs };
      }
    }
    const fragments = new Set(this.chains.map(({ key }) => key.fragment)).size;
    if (last !== undefined)
      return { recoveredMs: last.endedMs - faultAtMs, longestMs, slowest: nameOf(last.chain), fragments };
    const slowest = this.chains.reduce((a, b) => (b.longestMs > a.longestMs ? b : a));
    return { recoveredMs: slowest.longestMs, longestMs, slowest: nameOf(slowest), fragments };
  }

  private async loop(chain: Chain, offsetMs: number): Promise<void> {
    await sleep(offsetMs);
    while (!this.stopped) {
      const beganMs = performance.now();
      chain.beganMs = beganMs;
      const isAnswered = await this.probe(chain);
      const endedMs = performance.now();
      chain.beganMs = 0;
      chain.longestMs = Math.max(chain.longestMs, endedMs - beganMs);
      if (isAnswered && endedMs - beganMs <= this.slowMs) chain.quickAtMs = beganMs;
      else chain.outages.push({ beganMs, endedMs });
      if (chain.outages.length > outagesKept) chain.outages.shift();
      await sleep(this.pauseMs);
    }
  }

  /** Retries until the probe succeeds or the prober stops. */
  private async probe(chain: Chain): Promise<boolean> {
    const { table, key } = chain.key;
    const op = chain.kind === "read" ? "get" : "delete";
    const tryMs = Math.max(minTryMs, 2 * this.slowMs);
    const body = { key, deadlineMs: Math.round(tryMs) - 100 };
    while (!this.stopped) {
      const outcome = await this.queryClient.query(table, op, body, tryMs);
      const refused = outcome.kind === "answer" ? faultAnswer.safeParse(outcome.body) : undefined;
      if (refused?.success === false) return true;
      chain.lastFault = refused?.data.fault.code ?? outcome.kind;
      await sleep(betweenTriesMs);
    }
    return false;
  }
}

function emptyChain(key: ProbeKey, kind: Kind): Chain {
  return { key, kind, quickAtMs: 0, beganMs: 0, outages: [], longestMs: 0, lastFault: "" };
}

function nameOf({ kind, key, lastFault }: Chain): string {
  return `${kind} of ${key.table}/${key.fragment}${lastFault === "" ? "" : ` (${lastFault})`}`;
}
