// Adds the production forecaster, and the streams of load samples that it reads, to a simulated cluster.

import { createForecaster, forecasterActorId } from "../../../actors/forecaster.js";
import { gatherJob, poolJob, rebuildJob, refitJob } from "../../../cluster/runtime/workers/forecast-jobs.js";
import type { ActorId, Request } from "../../../src/base/kernel/effect.js";
import type { Result } from "../../../src/base/kernel/fault.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import type { Outward } from "../../../src/base/kernel/kernel.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { HostClock } from "../clock.js";
import { Host, type HostParts } from "../host.js";
import type { World } from "../world.js";

const name = "f1";
const jobs: Readonly<Record<string, (input: unknown) => Result<unknown>>> = {
  gatherCurves: gatherJob,
  refitSeries: refitJob,
  rebuildSeries: rebuildJob,
  poolSeries: poolJob,
};

/** Forecasting jobs exchange typed arrays, which the simulator's worker pool cannot copy. */
class ForecasterHost extends Host {
  override perform(actor: ActorId, effect: Outward): void {
    const job = effect.kind === "compute" ? jobs[effect.job] : undefined;
    if (effect.kind !== "compute" || job === undefined) return super.perform(actor, effect);
    const result = job(effect.input);
    const outcome = result.ok ? { ok: true as const, output: result.value } : result;
    this.kernel.deliver(actor, { kind: "computed", ticket: effect.ticket, outcome });
  }
}

export function startForecaster(world: World, sampleIntervalMs: number, hash: Hash): void {
  const { clock, network, log, compute, options } = world;
  const { timing, partitions } = options.shape;
  storeSamples(world);
  const parts: HostParts = {
    ...{ clock, network, log, compute, appendTimeoutMs: timing.appendTimeoutMs, readTimeoutMs: timing.askTimeoutMs },
    files: world.files,
    diskFull: () => false,
    say: (line) => options.trace.say(clock.nowMs, line),
    violated: (line) => void world.thrown.push(line),
    // The taps have recorded the exception.
    crashed: () => undefined,
  };
  const [hostClock, random] = [new HostClock(clock, 0, 1), world.random.fork(name)];
  const host = new ForecasterHost(name, `${name}-1`, parts, hostClock, undefined, random, world.tapsOf(name));
  const config = { id: name, incarnation: host.incarnation, partitions, sampleIntervalMs, timing };
  host.start(forecasterActorId, createForecaster(config, { hash }));
  for (const subject of [subjects.forecasterAlive, subjects.forecasts, subjects.forecasterAsk])
    network.subscribe(subject, name, host.listen(forecasterActorId));
}

function storeSamples({ log, network, options }: World): void {
  const server = "samples";
  const lastSeqs = new Map<string, number>();
  const store = (request: Request): void => {
    const { subject, body, from } = request;
    const [expectedSeq, timeoutMs] = [lastSeqs.get(subject) ?? 0, options.shape.timing.appendTimeoutMs];
    log.append(server, { stream: streams.load, subject }, pack(body), expectedSeq, timeoutMs, (outcome) => {
      if (outcome.kind === "stored") {
        lastSeqs.set(subject, outcome.seq);
        network.reply(server, from, { seq: outcome.seq });
      }
      // The simulated log fences every append, unlike the real stream of samples.
      if (outcome.kind === "refused") store(request);
    });
  };
  log.create(streams.load);
  log.create(streams.history);
  network.subscribe(subjects.loads, server, store);
}
