// The interface of a fault: its prerequisites, injection, duration and expected alarms.

import type { Fixture } from "../workload/keys/fixture.js";
import type { Receipts } from "../workload/keys/receipts.js";

/** A cluster setup that a fault requires. */
export type Prerequisite = "threeServers" | "wires" | "disk" | "processes";

/** Random parameters of one injection. */
export interface Draw {
  /** Selects the process or stream that the fault affects: an index, taken modulo the number of candidates. */
  readonly which: number;
  readonly lastsMs: number;
  /** A number in [0, 1) for any further choice. */
  readonly chance: number;
}

/** The cluster and workloads on which faults act. */
export interface FaultContext {
  readonly fixture: Fixture;
  readonly isolation: "threads" | "processes";
  /** Rows that are inserted only while there is an overload. */
  readonly flood: Receipts;
  log(line: string): void;
}

export interface Injection {
  readonly words: string;
  /** When the fault began. */
  readonly atMs: number;
  /** Ends the fault. Absent for instantaneous faults. */
  readonly lasting?: { readonly forMs: number; end(): Promise<void> };
  /** A report that the cluster must make within a few seconds of recovering. */
  readonly alarm?: Alarm;
}

export interface Alarm {
  readonly words: string;
  isHeard(): Promise<boolean>;
}

export interface FaultKind {
  readonly name: string;
  /** Group names that select this fault in `--faults`. */
  readonly groups: readonly string[];
  readonly needs: readonly Prerequisite[];
  /** Whether the fault may overlap with another. */
  readonly joins: boolean;
  /** Bounds of `lastsMs`. */
  readonly lastsMs: readonly [least: number, most: number];
  /** Injects the fault. Returns undefined if there is currently nothing to apply it to. */
  inject(stage: FaultContext, draw: Draw): Promise<Injection | undefined>;
}

/** Selects the target among the candidates. */
export function chosen<T>(all: readonly T[], { which }: Draw): T | undefined {
  return all[which % Math.max(1, all.length)];
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
