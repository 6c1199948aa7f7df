// Settings, load ramps and results that the parts of the capacity check share.

import { setTimeout as sleep } from "node:timers/promises";
import { type Cleanup, withCleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { reportingSteal } from "../live/steal.js";
import type { Path } from "../load/peers/peer.js";
import type { Clients } from "../load/processes.js";
import { type Summary, summarize, summaryText } from "../load/statistics.js";
import { type Mix, mixes } from "../load/workloads.js";
import { findCapacity, type Ramp, type RampOptions, refineCapacity } from "./ramp.js";
import { Testbed, type TestbedOptions } from "./testbed.js";

export interface SuiteOptions {
  readonly cpuPeriod?: number;
  readonly latencyObjective: number;
  /** In seconds. */
  readonly sampleInterval?: number;
  readonly short?: true;
}

export interface Scenario {
  /** The CPU quota of each node; undefined for the default cluster. */
  readonly cores: number | undefined;
  readonly mix: Mix;
  readonly via: Path;
}

/** Rates at which a ramp starts, and which a cluster without quotas handles easily. */
const startRates: Readonly<Record<Mix, number>> = { read: 6000, write: 1500, mixed: 4000, scan: 750 };
/** Throughput rises for about this long, until V8 has compiled the hot code of every process. */
const warmUpSeconds = 40;
const approximateSteps = 3;

export function scenarioText({ cores, mix, via }: Scenario): string {
  return `${cores === undefined ? "no limit" : `${cores} core`}, ${mix}, ${via}`;
}

export class Suite {
  readonly ramps = new Map<string, Ramp>();

  constructor(
    readonly cleanup: Cleanup,
    readonly options: SuiteOptions,
  ) {}

  /** The duration of a phase, which a short run divides by four. */
  seconds(full: number): number {
    return this.options.short ? Math.ceil(full / 4) : full;
  }

  /** Runs `work` on a fresh cluster. Compiling hot code under a small quota is slow, so the warm-up precedes it. */
  withCluster<T>(
    { cores, mix, via }: Scenario,
    options: Partial<TestbedOptions> & { readonly warmUpRate?: number; readonly sampleInterval?: number },
    work: (testbed: Testbed, generator: Clients) => Promise<T>,
  ): Promise<T> {
    const { cpuPeriod, latencyObjective, sampleInterval = options.sampleInterval ?? 2 } = this.options;
    const more = ["--sample-interval", `${sampleInterval}s`, "--latency-objective", `${latencyObjective}ms`];
    const nodeCpu = cores === undefined ? undefined : [cores];
    return withCleanup(this.cleanup, async (cleanup) => {
      const testbed = await Testbed.start(cleanup, { nodes: 3, nodeCpu, cpuPeriod, more, ...options });
      const generator = await testbed.generator({ via });
      const rate = options.warmUpRate ?? 2 * startRates[mix];
      await generator.run(mixes[mix], { rate, seconds: this.seconds(warmUpSeconds) });
      await testbed.cluster.limitNodes();
      const result = await reportingSteal(() => work(testbed, generator));
      if (!testbed.cluster.hasEnded()) for (const line of await testbed.events()) printProgress(`  ${line}`);
      return result;
    });
  }

  /** Measures each scenario once, on a separate cluster, so that no cluster under test learns from the ramp. */
  async ramp(scenario: Scenario): Promise<Ramp> {
    const name = scenarioText(scenario);
    const ramp = this.ramps.get(name) ?? (await this.measureRamp(scenario));
    this.ramps.set(name, ramp);
    return ramp;
  }

  /** A shorter ramp on a separate cluster, for choosing a load rather than judging a result. */
  async approximateCapacity(scenario: Scenario): Promise<number> {
    return (await this.measureRamp(scenario, approximateSteps)).capacity;
  }

  /** Finds the capacity of a cluster that handles `startRate` easily. */
  findCapacity(startRate: number, generator: Clients, mix: Mix, finalSteps?: number): Promise<Ramp> {
    return findCapacity((rate) => this.measureStep(generator, mix, rate), this.rampOptions(startRate, finalSteps));
  }

  /** Finds the capacity of a cluster that is already running at about that load. */
  rampFrom(startRate: number, generator: Clients, mix: Mix): Promise<Ramp> {
    return refineCapacity((rate) => this.measureStep(generator, mix, rate), this.rampOptions(startRate));
  }

  private measureRamp(scenario: Scenario, finalSteps?: number): Promise<Ramp> {
    const startRate = startRates[scenario.mix] * (scenario.cores === undefined ? 2 : 1);
    return this.withCluster(scenario, {}, (_, generator) =>
      this.findCapacity(startRate, generator, scenario.mix, finalSteps),
    );
  }

  private rampOptions(startRate: number, finalSteps = 7): RampOptions {
    const search = this.options.short ? { resolution: 1.2, finalSteps: 2 } : { resolution: 1.1, finalSteps };
    return { startRate, objectiveMs: this.options.latencyObjective, ...search };
  }

  private async measureStep(generator: Clients, mix: Mix, rate: number): Promise<Summary> {
    const seconds = await generator.run(mixes[mix], { rate, seconds: this.options.short ? 3 : 5 });
    // The first second is a transient.
    const step = summarize(seconds.slice(1));
    printProgress(`  ramp: ${summaryText(step)}`);
    // Let followers catch up after an overload.
    if (step.overallP99Ms > this.options.latencyObjective) await sleep(1000);
    return step;
  }
}
