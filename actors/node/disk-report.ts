// Tells the leader how full a node's disk is and which ledger it belongs to, and sends it the stored view on request.
// The view travels in heartbeats, because a leader has no permission to send requests to nodes.

import type { DiskReport } from "../../src/api/protocol/control.js";
import { type Bytes, emptyBytes } from "../../src/base/kernel/bytes.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { cutSnapshot } from "../../src/control/ledger/snapshot.js";
import type { NodeSpace } from "../../src/control/storage/space.js";
import { metadataRange } from "../../src/data/fragment/layout.js";
import { isEmptyRange } from "../../src/data/fragment/store.js";
import { parkedBytes } from "./parking.js";
import type { NodeState, PartitionState } from "./state.js";

const partBytes = 128 * 1024;

export function diskReport(state: NodeState, { stored, upload, tail }: PartitionState): DiskReport {
  const { services, wiring } = state;
  const { marks, hasCopy, isComplete } = stored;
  const hasReplicas = services.reports.statuses.size > 0 || !isEmptyRange(wiring.store, metadataRange);
  const part = upload && (upload.parts[upload.index] ?? emptyBytes);
  const space = spaceOf(state, tail.view.partition);
  return { marks, hasCopy, isComplete, hasReplicas, part, rowsRead: services.load.rowsRead, ...(space && { space }) };
}

function spaceOf(state: NodeState, partition: number): NodeSpace | undefined {
  const { store } = state.wiring;
  const space = store.diskSpace?.();
  if (space === undefined) return undefined;
  let [rowBytes, foreignBytes, isSettled] = [0, 0, space.isSettled];
  for (const { fragment, bytes, transfer } of state.services.reports.statuses.values()) {
    rowBytes += bytes;
    if (partitionOfFragment(fragment) !== partition) foreignBytes += bytes;
    isSettled &&= transfer === undefined;
  }
  const { cachedReads = 0, diskReads = 0 } = store.io?.() ?? {};
  return {
    ...space,
    isSettled,
    rowBytes,
    foreignBytes,
    parkedBytes: parkedBytes(state),
    reads: cachedReads + diskReads,
  };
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
