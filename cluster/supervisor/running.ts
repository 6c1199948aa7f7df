// The handle for inspecting and stopping a cluster started in this process.

import type { Result } from "../../src/base/kernel/fault.js";

interface RunningHostLine {
  readonly id: string;
  readonly pid: number;
}

export interface RunningCluster {
  readonly natsUrl: string;
  /** URL of the dashboard, which also serves `/metrics`. Undefined if the dashboard is disabled. */
  readonly pageUrl: string | undefined;
  readonly dataDir: string;
  /** This machine's name, if the cluster has several. */
  readonly machine?: string | undefined;
  /** How long the start took. */
  readonly startedInMs: number;
  /** Copies that the NATS servers hold of each stream. */
  readonly streamCopies: number;
  /** Tables that still had unavailable fragments when start-up finished. */
  readonly closedTables: readonly string[];
  nodes(): readonly RunningHostLine[];
  routers(): readonly RunningHostLine[];
  control(): readonly RunningHostLine[];
  forecasters(): readonly RunningHostLine[];
  natsServers(): readonly { readonly pid: number; readonly port: number }[];
  /** Simulates a crash of a host. Returns false if there is no such host. */
  kill(id: string): boolean;
  /** Stops a host gracefully, without restarting it. */
  leave(id: string): Promise<boolean>;
  /** Restarts a host gracefully. */
  restart(id: string): Promise<Result<void>>;
  /** A planned restart of one nats-server: its streams are handed over first. */
  restartServer(index: number): Promise<Result<void>>;
  stop(): Promise<void>;
}
