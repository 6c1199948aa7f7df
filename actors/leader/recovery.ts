// Detects from heartbeats that the ledger was lost or rolled back, and recovers it from the nodes' copies of the view.
// - A node whose disk is ahead of the ledger is not admitted and gets no lease.
// - The leader first appends the incident `ledgerLost`, which stops the control partition. That append is fenced, so a
//   leader that merely lags behind its successor never begins a recovery.
// - Recovery is automatic only if it cannot lose an acknowledged write.

import type { Heartbeat } from "../../src/api/protocol/control.js";
import type { RecoveryStatus } from "../../src/api/protocol/recovery-status.js";
import type { Context } from "../../src/base/kernel/context.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import { type Incident, maxNoteLength } from "../../src/control/ledger/incidents.js";
import { ledgerLost, lossOf, marksOf, standingOf } from "../../src/control/ledger/standing.js";
import type { Tail } from "../../src/control/ledger/tail.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { LeaderConfig } from "./config.js";
import { assess, isNeeded, type NodeReport, newestOf, nodeLines } from "./recovery/assessment.js";
import { rebuiltView } from "./recovery/rebuild.js";
import { ViewDownload } from "./recovery/view-download.js";
import { leaderTuning } from "./tuning.js";

const noCopy =
  "no running node has a copy of the lost metadata; releases before 0.4 kept none. Keep the nodes' folders. " +
  "Start the other nodes, put the original NATS data back, or restore a backup into a new data folder";

export class Recovery {
  private readonly reports = new Map<NodeId, NodeReport>();
  private download: ViewDownload | undefined;
  /** The processes whose copy could not be decoded. */
  private readonly unreadable = new Set<string>();
  private firstReportMs: number | undefined;
  private hasRollCall = false;

  constructor(
    private readonly config: LeaderConfig,
    private readonly tail: Tail,
    private readonly hash: Hash,
  ) {}

  /** Call at the start of each term. */
  restart(): void {
    this.reports.clear();
    this.unreadable.clear();
    this.download = undefined;
    this.firstReportMs = undefined;
    this.hasRollCall = false;
  }

  /** Whether the control partition is stopped until its ledger is recovered. */
  get isStopped(): boolean {
    return lossOf(this.tail.view) !== undefined;
  }

  /**
   * Whether the nodes have had the chance to dispute the ledger. Until then none is admitted, because the first to
   * arrive may be as outdated as the ledger.
   */
  isChecked(nowMs: number): boolean {
    if (this.hasRollCall || this.firstReportMs === undefined) return this.hasRollCall;
    const { view } = this.tail;
    this.hasRollCall =
      nowMs - this.firstReportMs >= this.config.timing.nodeLeaseMs ||
      [...view.nodes.values()].every((node) => this.reports.has(node.id) || !isNeeded(view, node));
    return this.hasRollCall;
  }

  /** Takes a heartbeat, and returns whether its node may take part. It may already have read a record in flight. */
  accepts(heartbeat: Heartbeat, isAppending: boolean, nowMs: number): boolean {
    const { node, incarnation, storeId, bootCount, protocolVersion, disk } = heartbeat;
    const { view } = this.tail;
    this.firstReportMs ??= nowMs;
    // Releases before 0.4 cannot dispute a ledger.
    this.hasRollCall ||= disk === undefined;
    if (disk === undefined) return !this.isStopped;
    const { part, ...contents } = disk;
    const report = { node, incarnation, storeId, bootCount, protocolVersion, ...contents, atMs: nowMs };
    this.reports.set(node, report);
    if (part !== undefined && this.download?.isOf(report) === true) {
      this.download.add(part);
      if (this.download.hasFailed) this.unreadable.add(incarnation);
    }
    if (this.isStopped) return false;
    const standing = standingOf(disk.marks, view);
    if (standing === "foreign" || standing === "abandoned") return !disk.hasReplicas && !this.disputes(report);
    // A process that has been following this ledger confirms it.
    this.hasRollCall ||= standing === "member" && disk.hasReplicas && view.nodes.get(node)?.incarnation === incarnation;
    return standing === "member" || (standing === "ahead" && isAppending && disk.marks?.point.seq === view.seq + 1);
  }

  /** The part of its stored view that the node should send next. */
  wantedPart(node: NodeId, nowMs: number): number | undefined {
    const download = this.isStopped ? this.currentDownload(nowMs) : undefined;
    return download?.from.node === node ? download.nextPart : undefined;
  }

  /** The incident that must be appended next, if a node disputes the ledger. No record may be in flight. */
  loss(context: Context): Incident | undefined {
    const { view } = this.tail;
    const witness = newestOf(this.running(context.nowMs).filter((report) => this.disputes(report)));
    const isForeign = witness?.marks?.point.createdMs !== view.createdMs;
    if (witness === undefined || (isForeign && !this.isChecked(context.nowMs))) return undefined;
    const found = isForeign ? "is empty, but an earlier one is known" : "lacks records that are known";
    const note = `the ledger of control partition ${view.partition} ${found} to ${witness.node}: the NATS data was lost or replaced by an older copy`;
    return this.incident(ledgerLost, "refused", note, context);
  }

  status(nowMs: number): RecoveryStatus {
    const { view } = this.tail;
    const reports = this.running(nowMs);
    const base = {
      partition: view.partition,
      cause: lossOf(view) ?? "",
      source: "",
      tables: [],
      risks: [],
      remedy: "",
    };
    const nodes = nodeLines(view, reports);
    if (!this.isStopped) {
      const isIntact = this.isChecked(nowMs) && !reports.some((report) => this.disputes(report));
      return { ...base, nodes, state: isIntact ? "intact" : "checking" };
    }
    const download = this.currentDownload(nowMs);
    if (download === undefined) return { ...base, nodes, state: "blocked", remedy: noCopy };
    if (download.view === undefined) return { ...base, nodes, state: "recovering" };
    return { ...base, source: download.from.node, ...assess(view, download.view, reports) };
  }

  /** The recovered view, once nothing can be lost by continuing with it. */
  automatic(context: Context): ClusterView | undefined {
    const view = this.status(context.nowMs).state === "recovering" ? this.rebuild("nodes", context) : undefined;
    return view?.ok === true ? view.value : undefined;
  }

  /** The recovered view, regardless of what may be lost. */
  rebuild(from: "nodes" | "ledger", context: Context): Result<ClusterView> {
    const ledger = this.tail.view;
    const status = this.status(context.nowMs);
    if (from === "nodes" && status.state === "blocked") return fail("NOT_POSSIBLE", status.remedy);
    const source = from === "ledger" ? ledger : this.download?.view;
    if (source === undefined) return fail("UNAVAILABLE", "the nodes' metadata is still being read; try again");
    const isForced = from === "ledger" || status.risks.length > 0;
    const note =
      from === "ledger"
        ? "an operator chose to continue with the ledger in NATS, and gave up the records that it lacks"
        : [`the ledger was rebuilt from record ${source.seq} on ${status.source}`, ...status.risks].join("; ");
    const incident = this.incident("ledgerRecovered", isForced ? "noticed" : "healed", note, context);
    return ok(rebuiltView({ ledger, source, reports: this.running(context.nowMs), isForced, incident }, this.hash));
  }

  private running(nowMs: number): NodeReport[] {
    for (const [node, { atMs }] of this.reports)
      if (nowMs - atMs > leaderTuning.reportValidMs) this.reports.delete(node);
    return [...this.reports.values()];
  }

  /** A disk of another cluster is taken for a mistake if this cluster is in use, in any control partition. */
  private disputes({ marks }: NodeReport): boolean {
    const { view } = this.tail;
    const standing = standingOf(marks, view);
    if (standing !== "foreign") return standing === "ahead" || standing === "forked";
    const hasData = (other: NodeReport): boolean =>
      other.hasReplicas && other.marks?.point.createdMs === view.createdMs;
    return this.isStopped || (marksOf(view).use === undefined && ![...this.reports.values()].some(hasData));
  }

  private currentDownload(nowMs: number): ViewDownload | undefined {
    const { view } = this.tail;
    // Without histories, a node seems to agree with the ledger once that has grown to the node's sequence.
    const mayBeAhead = (report: NodeReport): boolean => this.disputes(report) || view.histories.length === 0;
    const source = newestOf(
      this.running(nowMs).filter((one) => one.hasCopy && !this.unreadable.has(one.incarnation) && mayBeAhead(one)),
    );
    if (source === undefined || this.download?.isOf(source) !== true)
      this.download = source && new ViewDownload(source);
    return this.download;
  }

  private incident(subtype: string, outcome: Incident["outcome"], note: string, { wallMs: atMs }: Context): Incident {
    const node = this.config.member;
    return { atMs, node, what: "logRegressed", subtype, outcome, fragments: [], note: note.slice(0, maxNoteLength) };
  }
}
