// Keeps idle managed servers on one CPU. Their timers and Raft heartbeats fire many times a second, and Go wakes a
// second thread each time. Waking another CPU for that thread is a large part of an idle server's cost.
// - Servers are released at the first review that finds the CPU busy, whichever process is using it.
// - A server never leaves its own CPU list, and a list that an operator sets in the meantime is kept.

import { statfsSync } from "node:fs";
import { repeatAligned } from "../platform/aligned-timer.js";
import { type Affinity, openAffinity } from "../platform/cpu-affinity.js";
import { textOrEmpty } from "../platform/cpu-gauge.js";
import { includesCpu } from "../platform/cpu-list.js";
import type { ReadText } from "../platform/cpu-quota.js";

export interface PinningPorts {
  readonly affinity: Pick<Affinity, "listsOf" | "set">;
  readonly read: ReadText;
  pids(): readonly number[];
}

/** Cumulative counters. */
interface Reading {
  readonly atMs: number;
  readonly idleMsByCpu: ReadonlyMap<number, number>;
}

interface Pin {
  readonly cpu: number;
  /** The lists to restore, by process id. */
  readonly lists: Map<number, string>;
}

type State =
  | { readonly kind: "free"; readonly since: Reading; readonly serverMs: number }
  | { readonly kind: "pinned"; readonly since: Reading; readonly pin: Pin }
  | { readonly kind: "releasing"; readonly pin: Pin };

/** Coincides with heartbeats. */
export const reviewEveryMs = 800;
const quietForMs = 4500;
/** For all servers together. */
const maxServerCores = 0.1;
const minIdleShare = { toPin: 0.85, toStay: 0.7 };
const tickMs = 10;
const procFileSystem = 0x9fa0;

export class IdlePinning {
  private state: State;

  constructor(
    private readonly ports: PinningPorts,
    nowMs: number,
  ) {
    this.state = this.free(nowMs);
  }

  /** Calls must not overlap. */
  async review(nowMs: number): Promise<void> {
    this.state = await this.next(this.state, nowMs);
  }

  private next(state: State, nowMs: number): State | Promise<State> {
    if (state.kind === "releasing") return this.release(state.pin, nowMs);
    if (state.kind === "pinned") {
      const now = this.reading(nowMs);
      const { cpu, lists } = state.pin;
      const stays =
        idleShare(state.since, now, cpu) >= minIdleShare.toStay && this.ports.pids().every((pid) => lists.has(pid));
      return stays ? { ...state, since: now } : this.release(state.pin, nowMs);
    }
    const spanMs = nowMs - state.since.atMs;
    if (spanMs < quietForMs) return state;
    const free = this.free(nowMs);
    // Negative or NaN if a server has exited.
    const cores = (free.serverMs - state.serverMs) / spanMs;
    const pin = cores >= 0 && cores <= maxServerCores ? this.choose(state.since, free.since) : undefined;
    return pin === undefined ? free : this.apply(pin, free.since);
  }

  /** The least used CPU that all servers may run on. */
  private choose(before: Reading, now: Reading): Pin | undefined {
    const lists = new Map<number, string>();
    for (const pid of this.ports.pids()) {
      const [list, ...others] = this.ports.affinity.listsOf(pid);
      if (list === undefined || others.length > 0) return undefined;
      lists.set(pid, list);
    }
    const [cpu] = [...now.idleMsByCpu.keys()]
      .filter((one) => idleShare(before, now, one) >= minIdleShare.toPin)
      .filter((one) => [...lists.values()].every((list) => includesCpu(list, one)))
      .sort((a, b) => idleShare(before, now, b) - idleShare(before, now, a));
    return cpu === undefined ? undefined : { cpu, lists };
  }

  private async apply(pin: Pin, since: Reading): Promise<State> {
    for (const [pid, list] of pin.lists)
      if (list !== String(pin.cpu)) await this.ports.affinity.set(pid, String(pin.cpu));
    return { kind: "pinned", since, pin };
  }

  /** Repeated until no thread is pinned: a thread that starts during the change may inherit the old list. */
  private async release(pin: Pin, nowMs: number): Promise<State> {
    const { affinity, pids } = this.ports;
    const pinned = String(pin.cpu);
    for (const [pid, list] of pin.lists) {
      const current = affinity.listsOf(pid);
      const mayBePinned = current.length === 0 || current.includes(pinned);
      if (mayBePinned && list !== pinned && pids().includes(pid)) await affinity.set(pid, list);
      else pin.lists.delete(pid);
    }
    return pin.lists.size > 0 ? { kind: "releasing", pin } : this.free(nowMs);
  }

  private free(nowMs: number): Extract<State, { kind: "free" }> {
    const { pids, read } = this.ports;
    const serverMs = pids().reduce((sum, pid) => sum + cpuMsOf(read(`/proc/${pid}/stat`)), 0);
    return { kind: "free", since: this.reading(nowMs), serverMs };
  }

  private reading(atMs: number): Reading {
    const idleMsByCpu = new Map<number, number>();
    for (const [, cpu, idle, ioWait] of this.ports.read("/proc/stat").matchAll(/^cpu(\d+) \d+ \d+ \d+ (\d+) (\d+)/gm))
      idleMsByCpu.set(Number(cpu), (Number(idle) + Number(ioWait)) * tickMs);
    return { atMs, idleMsByCpu };
  }
}

/** NaN if the CPU is missing from a reading. */
function idleShare(before: Reading, now: Reading, cpu: number): number {
  return (Number(now.idleMsByCpu.get(cpu)) - Number(before.idleMsByCpu.get(cpu))) / (now.atMs - before.atMs);
}

/** User and system time. The fields follow the command name, which may contain spaces. */
function cpuMsOf(stat: string): number {
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  return (Number(fields[11]) + Number(fields[12])) * tickMs;
}

/** False outside Linux, and under LXCFS, which renumbers the CPUs. */
function hasKernelCounters(): boolean {
  try {
    return statfsSync("/proc/stat").type === procFileSystem;
  } catch {
    return false;
  }
}

export function pinWhileIdle(pids: () => readonly number[]): { readonly stop: () => void } {
  if (!hasKernelCounters()) return { stop: () => undefined };
  const affinity = openAffinity();
  const pinning = new IdlePinning({ affinity, pids, read: textOrEmpty }, performance.now());
  let isReviewing = false;
  const cancel = repeatAligned(reviewEveryMs, () => {
    if (isReviewing) return;
    isReviewing = true;
    void pinning.review(performance.now()).finally(() => {
      isReviewing = false;
    });
  });
  return {
    stop() {
      cancel();
      affinity.close();
    },
  };
}
