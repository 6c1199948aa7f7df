// Collects the parts of one node's stored view from its heartbeats.

import type { Bytes } from "../../../src/base/kernel/bytes.js";
import { decodeSnapshotPart, joinSnapshot, type SnapshotPart } from "../../../src/control/ledger/snapshot.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import type { NodeReport } from "./assessment.js";

export class ViewDownload {
  view: ClusterView | undefined;
  hasFailed = false;
  private readonly parts: SnapshotPart[] = [];

  constructor(readonly from: NodeReport) {}

  isOf({ incarnation, node, marks }: NodeReport): boolean {
    const { from } = this;
    return node === from.node && incarnation === from.incarnation && marks?.point.seq === from.marks?.point.seq;
  }

  get nextPart(): number | undefined {
    return this.view === undefined && !this.hasFailed ? this.parts.length : undefined;
  }

  add(bytes: Bytes): void {
    const part = decodeSnapshotPart(bytes);
    this.hasFailed ||= !part.ok;
    if (!part.ok || part.value.index !== this.nextPart || part.value.seq !== this.from.marks?.point.seq) return;
    if (this.parts.push(part.value) < part.value.count) return;
    const joined = joinSnapshot(this.parts.splice(0));
    if (joined.ok) this.view = joined.value;
    else this.hasFailed = true;
  }
}
