// Code shared by thread and process handles: comlink calls with timeouts, and the shutdown sequence.
// - The proxy is released before the other side is killed; otherwise comlink leaks it.
// - A host is killed only after its grace period.

import { type Remote, releaseProxy, wrap } from "comlink";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { endpointOf, type MessageChannelEnd } from "./endpoint.js";
import type { HostHandle } from "./handle.js";
import type { HostApi } from "./inside.js";

export interface RemoteHost {
  readonly name: string;
  readonly pid: number;
  readonly end: MessageChannelEnd;
  readonly ended: Promise<string>;
  /** Lets the thread or process exit once it is idle. */
  dismiss(): void;
  /** Kills the thread or process. */
  force(): void;
  /** How long `force` may wait for the host before it does so. */
  readonly forceDelayMs?: number;
}

/** Time allowed for the thread or process to exit after its host has stopped. */
const dismissMs = 2_000;

export function handleTo(far: RemoteHost, moduleUrl: string, killHard: (api: Remote<HostApi>) => void): HostHandle {
  const api: Remote<HostApi> = wrap<HostApi>(endpointOf(far.end));
  let isGone = false;
  void far.ended.then(() => {
    isGone = true;
  });

  async function endsWithin(limitMs: number): Promise<boolean> {
    const gone = await bounded(
      far.name,
      far.ended.then(() => ok(true)),
      new Promise<string>(() => undefined),
      limitMs,
    );
    return gone.ok;
  }

  return {
    pid: far.pid,
    ended: far.ended,
    prepare: (role) => void api.prepare(moduleUrl, role).catch(() => undefined),
    start: (spec, limitMs) => bounded(far.name, api.start(moduleUrl, spec), far.ended, limitMs),
    stats: (limitMs) => bounded(far.name, api.stats(), far.ended, limitMs),
    async stop(leaving, limitMs) {
      if (isGone) return;
      const stopped = await bounded(far.name, api.stop(leaving), far.ended, limitMs);
      if (isGone) return;
      api[releaseProxy]();
      if (stopped.ok) far.dismiss();
      if (stopped.ok && (await endsWithin(dismissMs))) return;
      far.force();
      await endsWithin(dismissMs + (far.forceDelayMs ?? 0));
    },
    kill: () => {
      if (!isGone) killHard(api);
    },
  };
}

// Adds a timeout to calls into another thread or process, since comlink's promises may never settle once it has exited.

/** Returns the result of `call`, or a fault if `timeoutMs` elapses or `ended` resolves first. */
async function bounded<T>(
  what: string,
  call: Promise<Result<T>>,
  ended: Promise<string>,
  timeoutMs: number,
): Promise<Result<T>> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<Result<T>>((resolve) => {
    timer = setTimeout(
      () => resolve(fail("UNAVAILABLE", `${what} did not answer within ${Math.ceil(timeoutMs / 1000)} s`)),
      timeoutMs,
    );
  });
  const gone = ended.then((why): Result<T> => fail("UNAVAILABLE", `${what} ended: ${why}`));
  const failed = (error: unknown): Result<T> =>
    fail("INTERNAL", `${what} failed: ${error instanceof Error ? error.message : String(error)}`);
  try {
    return await Promise.race([call.catch(failed), late, gone]);
  } finally {
    clearTimeout(timer);
  }
}
