// Gives a cluster a load history by writing samples for a fictitious node, which the forecaster reads on restart.
// - Only the load stream is changed.
// - The history ends where the replay begins, so it shares no forecast interval with real samples.
// - Counts have the same noise as the replay. Models trained on smooth data would mistake that noise for signal.

import { type Random, seededRandom } from "../../../src/base/kernel/random.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { noLoad, packSample } from "../../../src/prediction/load/sample.js";
import { forEachOf } from "../live/loops.js";
import { connectCore } from "../live/nats-admin.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import { poisson } from "./arrivals.js";
import type { Demand } from "./demand.js";
import { userOf } from "./demand.js";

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

export async function backfill(options: BackfillOptions): Promise<void> {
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
