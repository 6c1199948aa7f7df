// Collects what the replicas of a node report, until heartbeats take it to the leaders.

import type { ReplicaStatus } from "../../../src/api/protocol/control.js";
import { limits } from "../../../src/base/config/limits.js";
import type { FragmentId, NodeId } from "../../../src/base/names/subjects.js";
import type { Incident } from "../../../src/control/ledger/event.js";
import { maxNoteLength } from "../../../src/control/ledger/incidents.js";
import type { Ownership } from "../../../src/control/quota/ownership.js";
import type { FragmentUsage } from "../../../src/control/quota/reservations.js";
import type { Position } from "../../../src/data/table/table.js";
import type { Mix } from "../../../src/prediction/load/mix.js";

export type IncidentReport = Omit<Incident, "atMs">;

/** A primary's storage use by client group. */
interface QuotaUsage extends FragmentUsage {
  readonly ownership: Ownership;
  /** The first row that is not counted yet, or undefined once all are counted. */
  readonly cursor: Position | undefined;
}

export class Reports {
  private readonly latest = new Map<FragmentId, ReplicaStatus>();
  private readonly unsent = new Set<FragmentId>();
  private isUrgent = false;
  private readonly openIncidents: IncidentReport[] = [];
  private advanced = new Map<FragmentId, number>();
  private readonly mixes = new Map<FragmentId, Mix>();
  private readonly usages = new Map<FragmentId, QuotaUsage>();
  private readonly copySources = new Map<FragmentId, NodeId>();
  private readonly outvoted = new Set<FragmentId>();

  get statuses(): ReadonlyMap<FragmentId, ReplicaStatus> {
    return this.latest;
  }

  /** The fragments whose status is still to be sent, oldest change first. */
  get changed(): ReadonlySet<FragmentId> {
    return this.unsent;
  }

  /** A shard's own report. `copySource` is the node from which a follower is being copied. */
  publish(status: ReplicaStatus, isOutvoted: boolean, copySource: NodeId | undefined): void {
    const { fragment } = status;
    this.isUrgent ||= isUrgent(this.latest.get(fragment), status);
    if (isOutvoted) this.outvoted.add(fragment);
    else this.outvoted.delete(fragment);
    if (copySource === undefined) this.copySources.delete(fragment);
    else this.copySources.set(fragment, copySource);
    this.amend(status);
  }

  /** Replaces a status. Unless it `isNews`, it is sent only with the next change. */
  amend(status: ReplicaStatus, isNews = true): void {
    this.latest.set(status.fragment, status);
    if (isNews) this.unsent.add(status.fragment);
  }

  markSent(fragment: FragmentId): void {
    this.unsent.delete(fragment);
  }

  sendAgain(fragment: FragmentId): void {
    if (this.latest.has(fragment)) this.unsent.add(fragment);
  }

  /** Whether a leader may be waiting for a status that has changed since the last call. */
  takeUrgent(): boolean {
    const { isUrgent } = this;
    this.isUrgent = false;
    return isUrgent;
  }

  /** Whether the local replica differs from the majority. */
  isOutvoted(fragment: FragmentId): boolean {
    return this.outvoted.has(fragment);
  }

  copiesFrom(node: NodeId): number {
    return [...this.copySources.values()].filter((source) => source === node).length;
  }

  get incidents(): readonly IncidentReport[] {
    return this.openIncidents;
  }

  /** Returns false if too many incidents are waiting. */
  addIncident(report: IncidentReport): boolean {
    if (this.openIncidents.length >= limits.tables) return false;
    this.openIncidents.push({ ...report, note: report.note.slice(0, maxNoteLength) });
    return true;
  }

  acknowledge(report: IncidentReport): void {
    const at = this.openIncidents.indexOf(report);
    if (at >= 0) this.openIncidents.splice(at, 1);
  }

  /** The replica has applied the log up to this stream sequence, which may not be on disk yet. */
  noteAdvanced(fragment: FragmentId, seq: number): void {
    this.advanced.set(fragment, seq);
  }

  get advancedCount(): number {
    return this.advanced.size;
  }

  takeAdvanced(): ReadonlyMap<FragmentId, number> {
    const { advanced } = this;
    this.advanced = new Map();
    return advanced;
  }

  /** The last reported workload mix of a local primary. */
  mixOf(fragment: FragmentId): Mix | undefined {
    return this.mixes.get(fragment);
  }

  setMix(fragment: FragmentId, mix: Mix | undefined): void {
    if (mix === undefined) this.mixes.delete(fragment);
    else this.mixes.set(fragment, mix);
  }

  get quotaUsage(): ReadonlyMap<FragmentId, QuotaUsage> {
    return this.usages;
  }

  setQuotaUsage(fragment: FragmentId, usage: QuotaUsage | undefined): void {
    if (usage === undefined) this.usages.delete(fragment);
    else this.usages.set(fragment, usage);
  }

  /** The shard has stopped. */
  release(fragment: FragmentId): void {
    for (const byFragment of [this.advanced, this.mixes, this.usages]) byFragment.delete(fragment);
  }

  /** The replica has left the node. */
  remove(fragment: FragmentId): void {
    for (const byFragment of [this.latest, this.unsent, this.outvoted, this.copySources]) byFragment.delete(fragment);
  }
}

/** Whether a move, promotion or repair may be waiting for this change. */
function isUrgent(before: ReplicaStatus | undefined, now: ReplicaStatus): boolean {
  if (before?.cut?.child !== now.cut?.child || before?.joined?.lsn !== now.joined?.lsn) return true;
  if (before?.refused?.child !== now.refused?.child || before?.redirect?.lsn !== now.redirect?.lsn) return true;
  return (
    before?.state !== now.state ||
    before.sparse !== now.sparse ||
    before.epoch !== now.epoch ||
    before.verified?.lsn !== now.verified?.lsn
  );
}
