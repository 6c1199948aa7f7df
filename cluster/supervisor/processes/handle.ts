// The interface through which the supervisor controls a host in a thread or process.

import type { Result } from "../../../src/base/kernel/fault.js";

/** Host configuration and statistics are plain data. */
export type HostSpecData = object;
export type HostStats = Readonly<Record<string, unknown>>;

/** The exports of a host module. */
export interface HostModule {
  startHost(spec: HostSpecData): Promise<Result<RunningHost>>;
}

export interface RunningHost {
  /** Stops gracefully. With `leaving`, the host first hands over its primaries. */
  stop(leaving: boolean): Promise<void>;
  /** Stops abruptly, without notifying peers or flushing writes. */
  crash(): Promise<void>;
  stats(): HostStats;
  /** Resolves with the reason once a failed host has closed its resources; the caller then restarts it. */
  readonly failed: Promise<string>;
}

/** The supervisor's side of a running host. Calls never hang. */
export interface HostHandle {
  /** Id of the process that contains the host. */
  readonly pid: number;
  /** Settles when the host can no longer send or write anything, with the reason. */
  readonly ended: Promise<string>;
  /** Preloads the code for a role before the host starts. */
  prepare(role: string): void;
  start(spec: HostSpecData, limitMs: number): Promise<Result<void>>;
  stats(limitMs: number): Promise<Result<HostStats>>;
  /** Stops gracefully, or forcibly after `limitMs`. Resolves when the host has exited. */
  stop(leaving: boolean, limitMs: number): Promise<void>;
  /** Simulates a crash. */
  kill(): void;
}

/** Opens a handle to a thread or process that can run a host of `moduleUrl`. */
export type OpenHost = (name: string, moduleUrl: string) => HostHandle;
