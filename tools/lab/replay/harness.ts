// Plays a recorded load against one policy. The replay and the scaling experiment both run this way.
// - The load samples of the set-up are purged, because they are not demand.
// - The forecaster gets the preceding part of the trace as its history.

import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "../../../cluster/client/index.js";
import { type Random, seededRandom } from "../../../src/base/kernel/random.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { noLoad, packSample } from "../../../src/prediction/load/sample.js";
import { forEachOf, observing } from "../live/loops.js";
import { connectCore, withStreams } from "../live/nats-admin.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import { type Demand, poisson, userOf } from "./demand.js";

export interface Playback<Result> extends Omit<BackfillOptions, "beginsAtMs" | "slotMs"> {
  readonly client: Client;
  readonly sampleMs: number;
  /** Takes effect `staticMs` after the load begins. */
  readonly policy: Readonly<Record<string, unknown>>;
  readonly staticMs: number;
  /** Called once the load of the set-up has been reported. */
  afterSetUp?(): Promise<void>;
  load(): Promise<Result>;
  /** Called at intervals of `pollMs` while the policy is in force. `beganAtMs` is the wall-clock start of the load. */
  observe(beganAtMs: number): Promise<void>;
  readonly pollMs: number;
}

/** Number of load samples in one step of the short-horizon forecast. */
const slotSamples = 6;
/** Sample intervals to wait until the nodes have reported all earlier load. */
const samplesUntilReported = 4;

export async function playTrace<Result>(playback: Playback<Result>): Promise<{ result: Result; beganAtMs: number }> {
  const { cluster, client, sampleMs } = playback;
  await sleep(samplesUntilReported * sampleMs);
  await playback.afterSetUp?.();
  await withStreams(cluster, (manager) => manager.streams.purge(streams.load));
  const slotMs = slotSamples * sampleMs;
  // A partial step of the forecast would under-report the load.
  await sleep(slotMs - (Date.now() % slotMs));
  const beganAtMs = Date.now();
  const load = playback.load();
  await backfill({ ...playback, beginsAtMs: beganAtMs, slotMs });
  // The forecaster reads the history when it starts.
  await cluster.signal("f1", "SIGKILL");
  await sleep(Math.max(0, beganAtMs + playback.staticMs - Date.now()));
  await client.admin.setPolicy(playback.policy);
  return { result: await observing(load, () => playback.observe(beganAtMs), playback.pollMs), beganAtMs };
}

export interface BackfillOptions {
  readonly cluster: TrialCluster;
  readonly demand: Demand;
  /** Fragment ids in key order. */
  readonly fragments: readonly number[];
  /** Wall-clock time at which the replay begins, and the corresponding trace time. */
  readonly beginsAtMs: number;
  readonly fromMs: number;
  readonly speed: number;
  /** Length of the history, in real time. */
  readonly pastMs: number;
  readonly slotMs: number;
  readonly seed: number;
  /** The client group of all load. Default: that of each stream's region. */
  readonly group?: string;
}

const pastNode = "past";
const inFlight = 64;
const publishLimitMs = 10_000;

/**
 * Gives a cluster a load history by writing samples for a fictitious node, which the forecaster reads on restart.
 * - Only the load stream is changed.
 * - The history ends where the replay begins, so it shares no forecast interval with real samples.
 * - Counts have the same noise as the replay. Models trained on smooth data would mistake that noise for signal.
 */
async function backfill(options: BackfillOptions): Promise<void> {
  const link = await connectCore(options.cluster);
  const stream = link.jetstream();
  const random = seededRandom(options.seed).fork("past");
  try {
    const last = Math.floor(options.beginsAtMs / options.slotMs) - 1;
    const count = Math.floor(options.pastMs / options.slotMs);
    await forEachOf(count, inFlight, (at) =>
      stream.publish(subjects.load(pastNode), sampleOf(options, last - count + 1 + at, random), {
        timeout: publishLimitMs,
      }),
    );
  } finally {
    await link.close();
  }
}

function sampleOf(options: BackfillOptions, interval: number, random: Random): Uint8Array {
  const { slotMs, demand, fragments, fromMs, beginsAtMs, speed } = options;
  const recordedMs = fromMs + ((interval + 0.5) * slotMs - beginsAtMs) * speed;
  const cells = demand.streams.flatMap((stream) => {
    const fragment = fragments[stream.fragment];
    if (fragment === undefined) return [];
    const count = poisson((demand.rate(stream, recordedMs) * slotMs) / 1000, random);
    const group = options.group ?? userOf(stream);
    return [{ fragment, table: 0, group, ops: [{ kind: 0, count, bytes: 0, serviceMs: 0 }] }];
  });
  const plain = { node: pastNode, incarnation: "past", interval, intervalMs: slotMs, spanMs: slotMs };
  return packSample({ ...plain, part: 0, parts: 1, load: noLoad, cells });
}
