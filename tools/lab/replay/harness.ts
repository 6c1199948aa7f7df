// Plays a recorded load against one policy. The replay and the scaling experiment both run this way.
// - The load samples of the set-up are purged, because they are not demand.
// - The forecaster gets the preceding part of the trace as its history.

import { setTimeout as sleep } from "node:timers/promises";
import type { Client } from "../../../cluster/client/index.js";
import { streams } from "../../../src/base/names/subjects.js";
import { observing } from "../live/loops.js";
import { withStreams } from "../live/nats-admin.js";
import { type BackfillOptions, backfill } from "./backfill.js";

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
