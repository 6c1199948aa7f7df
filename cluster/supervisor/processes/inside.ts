// The host's side of a handle: starts one host in this thread or process, and reports when it fails.

import { expose } from "comlink";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { load } from "../../platform/entry-file.js";
import { endpointOf, type MessageChannelEnd } from "./endpoint.js";
import type { HostModule, HostSpecData, HostStats, RunningHost } from "./handle.js";

/** The API that the handle calls through comlink. Results are plain values, because class instances do not survive. */
export interface HostApi {
  prepare(moduleUrl: string, role: string): Promise<void>;
  start(moduleUrl: string, spec: HostSpecData): Promise<Result<void>>;
  stop(leaving: boolean): Promise<Result<void>>;
  stats(): Result<HostStats>;
  /** Exits the thread or process abruptly. */
  crash(): Promise<void>;
}

export interface ServedHost {
  /** Stops the host gracefully. */
  stop(): Promise<void>;
  /** Closes the host abruptly, even if it is starting or stopping. It cannot be started afterwards. */
  close(): Promise<void>;
}

/** Exit codes that distinguish a failure from a requested crash in the supervisor's log. */
const failedCode = 70;
const crashedCode = 71;
/** Time allowed for closing the store, which another thread of this process may open next. */
export const crashLimitMs = 500;

/** Hosts in one thread must share the loaded program, or each would compile its own copy. */
const programs = new Map<string, Promise<unknown>>();

function programOf(moduleUrl: string, role: string): Promise<HostModule> {
  const program = programs.get(moduleUrl) ?? load(moduleUrl, role);
  programs.set(moduleUrl, program);
  return program as Promise<HostModule>;
}

/** Serves one host over `end`. By default, the thread or process exits when the host fails. */
export function serveHost(
  end: MessageChannelEnd,
  onFailed: (why: string) => void = () => process.exit(failedCode),
): ServedHost {
  let host: RunningHost | undefined;
  let starting: Promise<Result<RunningHost>> | undefined;
  let hasStopped = false;
  let closing: Promise<void> | undefined;

  async function reportFailure(running: RunningHost): Promise<void> {
    const why = await running.failed;
    if (host === running) onFailed(why);
  }
  async function close(): Promise<void> {
    const started = await starting?.catch(() => undefined);
    if (started?.ok === true && !hasStopped) await started.value.crash();
  }
  async function stop(leaving: boolean): Promise<void> {
    const running = host;
    host = undefined;
    await running?.stop(leaving);
    hasStopped ||= running !== undefined;
  }

  const api: HostApi = {
    async prepare(moduleUrl, role) {
      await programOf(moduleUrl, role);
    },
    async start(moduleUrl, spec) {
      if (starting !== undefined) return fail("INTERNAL", "this handle has already started a host");
      if (closing !== undefined) return fail("UNAVAILABLE", "the host was terminated before it started");
      const program = programOf(moduleUrl, "role" in spec ? String(spec.role) : "all");
      starting = program.then((module) => module.startHost(spec));
      const started = await starting;
      if (!started.ok) return started;
      host = started.value;
      void reportFailure(started.value);
      return ok(undefined);
    },
    async stop(leaving) {
      await stop(leaving);
      return ok(undefined);
    },
    stats: () => (host === undefined ? fail("UNAVAILABLE", "the host is not running") : ok(host.stats())),
    async crash() {
      setTimeout(() => process.exit(crashedCode), crashLimitMs);
      await host?.crash().catch(() => undefined);
      process.exit(crashedCode);
    },
  };
  expose(api, endpointOf(end));
  return { stop: () => stop(false), close: () => (closing ??= close()) };
}
