// Tells the leader which ledger a node's disk belongs to, and sends it the stored view on request.
// The view travels in heartbeats, because a leader has no permission to send requests to nodes.

import { metadataRange } from "../../src/fragment/layout.js";
import { isEmptyRange } from "../../src/fragment/store.js";
import { type Bytes, emptyBytes } from "../../src/kernel/bytes.js";
import { cutSnapshot } from "../../src/ledger/snapshot.js";
import type { DiskReport } from "../../src/protocol/control.js";
import type { NodeState, PartitionState } from "./state.js";

const partBytes = 128 * 1024;

export function diskReport({ shared, wiring }: NodeState, { stored, upload }: PartitionState): DiskReport {
  const { marks, hasCopy, isComplete } = stored;
  const hasReplicas = shared.statuses.size > 0 || !isEmptyRange(wiring.store, metadataRange);
  return { marks, hasCopy, isComplete, hasReplicas, part: upload && (upload.parts[upload.index] ?? emptyBytes) };
}

/** Selects the part of the stored view that the next heartbeat carries. Returns true if the selection has changed. */
export function selectViewPart(own: PartitionState, index: number | undefined): boolean {
  const seq = own.stored.marks?.point.seq;
  const before = own.upload?.seq === seq ? own.upload : undefined;
  own.upload = index === undefined ? undefined : { seq, index, parts: before?.parts ?? partsOf(own) };
  return index !== undefined && index !== before?.index;
}

function partsOf({ stored }: PartitionState): readonly Bytes[] {
  const view = stored.load();
  return view === undefined ? [] : cutSnapshot(view, partBytes);
}
