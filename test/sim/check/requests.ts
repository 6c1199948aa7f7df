// Checks that every replica of a row stores the request ids and results of its writes, through splits, merges, moves
// and restarts (I5). The workload alone would rarely retry across such a change.

import type { Hash } from "../../../src/base/kernel/hash.js";
import { isReshaping } from "../../../src/control/ledger/fold.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { lsnOfWindowKey, metadataKey, windowRange } from "../../../src/data/fragment/layout.js";
import { contains } from "../../../src/data/fragment/range.js";
import { decodeRecord, versionOf } from "../../../src/data/fragment/record.js";
import { decodeReplicaMetadata, isCompleteReplica } from "../../../src/data/fragment/replica.js";
import { decodeWindowEntry } from "../../../src/data/fragment/window.js";
import type { Position } from "../../../src/data/table/table.js";
import type { Entry } from "../../../tools/lab/workload/keys/history.js";
import type { CheckResult } from "../../../tools/lab/workload/verdict.js";
import type { SimStore } from "../store.js";
import type { World } from "../world.js";
import { unsettledFragment } from "./replicas.js";
import type { Witness } from "./witness.js";

/** Well below the retention of request ids, allowing for clock differences between primaries. */
const youngNs = 60e9;

export function checkRequests(
  world: World,
  witness: Witness,
  views: readonly ClusterView[],
  history: readonly Entry[],
  hash: Hash,
): CheckResult {
  const nowNs = world.clock.nowMs * 1e6;
  const written = placesOf(witness, hash);
  const windows = new Map<string, ReadonlyMap<string, number>>();
  const violations: string[] = [];
  let judged = 0;

  function windowOf(node: string, store: SimStore, fragment: number): ReadonlyMap<string, number> {
    const name = `${node}/${fragment}`;
    const known = windows.get(name) ?? readWindow(store, fragment);
    windows.set(name, known);
    return known;
  }

  for (const { input, output, ending, returnNs } of history) {
    if (input.op !== "write" || output.op !== "versions" || ending !== "ok" || nowNs - returnNs > youngNs) continue;
    const [version = 0] = output.versions;
    const table = input.steps[0]?.key.split("/")[0] ?? "";
    for (const position of written.get(`${input.requestId} ${version}`) ?? []) {
      const fragment = settledOwnerOf(world, views, table, position);
      for (const { node } of fragment?.replicas ?? []) {
        const store = world.seats.find((seat) => seat.name === node)?.store;
        const id = fragment?.id ?? 0;
        const kept = store?.get(metadataKey(id));
        const replica = kept === undefined ? undefined : decodeReplicaMetadata(id, kept);
        if (store === undefined || replica === undefined || !isCompleteReplica(replica)) continue;
        judged++;
        const found = windowOf(node, store, id).get(input.requestId);
        if (found === version) continue;
        const what = found === undefined ? "has forgotten" : `answers version ${found} to`;
        violations.push(`${node} ${what} request ${input.requestId} of fragment ${id}, which gave version ${version}`);
      }
    }
  }
  return { checker: "requests are remembered", unit: "copies of request ids", judged, needed: 1, violations };
}

/** Where each request wrote, by its id and its first version. */
function placesOf({ records }: Witness, hash: Hash): ReadonlyMap<string, readonly Position[]> {
  const places = new Map<string, readonly Position[]>();
  for (const [stream, stored] of records) {
    if (!stream.startsWith("FORESHARD_LOG_")) continue;
    for (const { bytes } of stored) {
      const record = decodeRecord(bytes, hash);
      if (!record.ok) continue;
      const { lsn, requests, changes } = record.value;
      for (const { requestId, first, count } of requests.writes) {
        const positions = changes.slice(first, first + count).map(({ position }) => position.slice());
        places.set(`${requestId} ${versionOf(lsn, first)}`, positions);
      }
    }
  }
  return places;
}

/** Undefined while the owner's replicas differ, because some may not have applied the write yet. */
function settledOwnerOf(world: World, views: readonly ClusterView[], table: string, position: Position) {
  for (const view of views) {
    const ids = view.order.get(view.tableIds.get(table) ?? -1) ?? [];
    for (const id of ids) {
      const fragment = view.fragments.get(id);
      if (fragment === undefined || !contains(fragment, position)) continue;
      return isReshaping(view, id) || unsettledFragment(world, view, fragment) !== undefined ? undefined : fragment;
    }
  }
  return undefined;
}

/** First versions by request id. */
function readWindow(store: SimStore, fragment: number): ReadonlyMap<string, number> {
  const versions = new Map<string, number>();
  const { from, to } = windowRange(fragment);
  for (const { key, value } of store.bare.range(from, to, false)) {
    const entry = lsnOfWindowKey(key);
    for (const { requestId, first, lsn = entry } of decodeWindowEntry(value)?.requests.writes ?? [])
      versions.set(requestId, versionOf(lsn, first));
  }
  return versions;
}
