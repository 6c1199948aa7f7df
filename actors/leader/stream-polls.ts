// Decides which log stream the leader polls next, and when it creates one. Even an empty replicated stream costs its
// servers CPU time, so one is added only if there are more nodes than streams, or if none can be trimmed.

import type { StreamOutcome } from "../../src/base/kernel/effect.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { createdGroups, type LeaderConfig, ownGroups } from "./config.js";
import { logTuning } from "./tuning.js";

export interface StreamPoll {
  readonly group: number;
  readonly create: boolean;
}

export class StreamPolls {
  readonly groups: readonly number[];
  private readonly dueAtMs = new Map<number, number>();
  private nextAtMs = 0;
  private attempt: { readonly group: number; readonly atMs: number; readonly retryMs: number } | undefined;

  constructor(private readonly config: LeaderConfig) {
    this.groups = ownGroups(config);
  }

  next(view: ClusterView, nowMs: number, pinned: ReadonlySet<number> = new Set()): StreamPoll | undefined {
    if (nowMs < this.nextAtMs) return undefined;
    const poll = this.nextCreation(view, nowMs, pinned) ?? this.nextRead(nowMs);
    if (poll === undefined) return undefined;
    this.nextAtMs = nowMs + logTuning.pollIntervalMs;
    this.dueAtMs.set(poll.group, nowMs);
    return poll;
  }

  answered(group: number, outcome: StreamOutcome, view: ClusterView, nowMs: number): void {
    if (outcome.kind === "state") {
      const pauseMs = outcome.state.lastSeq === 0 ? logTuning.emptyPauseMs : logTuning.usedPauseMs;
      this.dueAtMs.set(group, nowMs + this.groups.length * pauseMs);
    } else if (outcome.kind === "gone" && !createdGroups(this.config, view).includes(group))
      this.dueAtMs.set(group, nowMs + logTuning.absentPauseMs);
  }

  private nextCreation(view: ClusterView, nowMs: number, pinned: ReadonlySet<number>): StreamPoll | undefined {
    const created = createdGroups(this.config, view);
    if (created.length >= view.nodes.size && created.some((group) => !pinned.has(group))) return undefined;
    const group = this.groups.find((own) => !created.includes(own));
    const failed = this.attempt?.group === group ? this.attempt : undefined;
    if (group === undefined || (failed !== undefined && nowMs - failed.atMs < failed.retryMs)) return undefined;
    this.attempt = {
      group,
      atMs: nowMs,
      retryMs: failed ? Math.min(logTuning.maxRetryMs, 2 * failed.retryMs) : logTuning.firstRetryMs,
    };
    return { group, create: true };
  }

  private nextRead(nowMs: number): StreamPoll | undefined {
    const due = (group: number): number => this.dueAtMs.get(group) ?? Number.NEGATIVE_INFINITY;
    const group = this.groups.reduce((first, other) => (due(other) < due(first) ? other : first));
    return nowMs < due(group) ? undefined : { group, create: false };
  }
}
