// Follows the ledger, and lists the changes of placement that the cluster makes.

import { streams } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { applyEvent, emptyView } from "../../../src/control/ledger/fold.js";
import { decodeLedgerRecord } from "../../../src/control/ledger/record.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { boundText } from "../../../src/data/table/key.js";
import { must } from "../../results.js";
import type { World } from "../world.js";

export interface Step {
  /** On the simulator's clock. */
  readonly atMs: number;
  readonly kind: "split" | "merge" | "move" | "handover" | "replicas" | "failure";
  readonly what: string;
  readonly why: string;
  /** The nodes involved, beginning with a move's destination. */
  readonly nodes: readonly string[];
}

export class Steps {
  readonly view: ClusterView = emptyView(0);
  readonly all: Step[] = [];
  /** Steps that were completed twice, which means that something undid them in between. */
  readonly repeated: string[] = [];
  onStep: (step: Step) => void = () => undefined;
  private readonly completed = new Set<string>();

  constructor(private readonly world: World) {
    world.log.onStored.push((stream, { bytes }) => {
      if (stream !== streams.ledger(0)) return;
      for (const event of must(decodeLedgerRecord(bytes)).events) {
        this.observe(event);
        applyEvent(this.view, event);
      }
    });
  }

  private observe(event: LedgerEvent): void {
    const { view } = this;
    if (event.kind === "moveStarted") {
      const { fragment, from, to, strategy, role, cause, why } = event.move;
      const kind = strategy === "leader-only" ? "handover" : "move";
      const what = `${this.name(fragment)} ${from} > ${to}${role ? "" : " (follower)"}`;
      this.add({ kind, what, why: `${cause}: ${why}`, nodes: [to, from] });
    } else if (event.kind === "moveEnded") {
      const { fragment = -1, from, to } = view.moves.get(event.move) ?? {};
      const what = `${this.name(fragment)} ${from} > ${to}`;
      if (event.outcome === "done") this.complete(what);
      else this.add({ kind: "failure", what, why: `${event.outcome}: ${event.why}`, nodes: [] });
    } else if (event.kind === "fragmentSplit") {
      const what = `${this.name(event.fragment)} at ${this.key(event.fragment, event.at)} into #${event.child}`;
      this.complete(`split at ${this.key(event.fragment, event.at)}`);
      this.add({ kind: "split", what, why: event.cause ?? "", nodes: this.primaryOf(event.fragment) });
    } else if (event.kind === "splitCancelled") {
      this.add({ kind: "failure", what: `split of ${this.name(event.fragment)}`, why: event.why, nodes: [] });
    } else if (event.kind === "mergeStarted") {
      const what = `${this.name(event.left)} and ${this.name(event.right)}`;
      this.add({ kind: "merge", what, why: event.by, nodes: this.primaryOf(event.left) });
    } else if (event.kind === "replicaCountChanged") {
      const what = `${this.name(event.fragment)} to ${event.count || "the table's"} replicas`;
      this.add({ kind: "replicas", what, why: "", nodes: this.primaryOf(event.fragment) });
    } else if (event.kind === "primariesChanged") {
      // The handover of a move has been listed when the move began.
      const moving = new Set([...view.moves.values()].map(({ fragment }) => fragment));
      for (const { fragment, primary } of event.changes) {
        const [before] = this.primaryOf(fragment);
        if (before === primary || moving.has(fragment)) continue;
        const what = `${this.name(fragment)} ${before} > ${primary}`;
        this.add({ kind: "handover", what, why: event.cause, nodes: [primary] });
      }
    }
  }

  private add(fields: Omit<Step, "atMs">): void {
    const step = { ...fields, atMs: this.world.clock.nowMs };
    this.all.push(step);
    this.onStep(step);
  }

  private complete(what: string): void {
    if (this.completed.has(what)) this.repeated.push(what);
    this.completed.add(what);
  }

  private primaryOf(id: number): string[] {
    const fragment = this.view.fragments.get(id);
    return fragment === undefined ? [] : [fragment.primary];
  }

  private name(id: number): string {
    const { from, to } = this.view.fragments.get(id) ?? {};
    return `#${id} [${this.key(id, from)}, ${this.key(id, to)})`;
  }

  private key(id: number, position: Uint8Array | undefined): string {
    const table = this.view.tables.get(this.view.fragments.get(id)?.table ?? -1);
    return table === undefined ? "" : boundText(table, position);
  }
}
