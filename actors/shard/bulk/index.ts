// The files that a replica exchanges with clients: checkpoints for backups, and the uploads of restores and imports.

import { type DescribedFragment, uploadName } from "../../../src/api/protocol/file-operations.js";
import type { PeerRequest } from "../../../src/api/protocol/peer.js";
import { type Effects, none, type ReplyTo, type StoreClear, type StoreWrite } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { rowRange } from "../../../src/data/fragment/layout.js";
import type { FragmentRecord } from "../../../src/data/fragment/record.js";
import { toBase64 } from "../../../src/data/query/base64.js";
import { isDiskSpaceLow, offerCheckpoint } from "../copies/index.js";
import { noLease } from "../core/answer.js";
import { applyRules, keep, type Owner, type Rules, whenServingEnds } from "../core/owner.js";
import { indexesOf } from "../core/shard.js";
import { hasNoSuccessor } from "../log/index.js";
import { beginAttach, onAttachDurable, onUploadFound, rulesOf, stageOf } from "./attach.js";
import { continueLoad, failLoad, missingFiles, obstacleToLoad, onLoadRequest, onPeerAttached, reply } from "./load.js";
import { $bulk, type AttachRequest, type Bulk, createBulk, type WithBulk } from "./state.js";

export { submitLoad } from "./load.js";
export type { WithBulk } from "./state.js";

export const bulkOwner = {
  create: () => ({ [$bulk]: createBulk() }),
  transition: (state, event) => applyRules(state, event, rules, state[$bulk], createBulk()),
  timers: { load: continueLoad },
  answers: { upload: onUploadFound, load: onPeerAttached },
  commits: {
    upload(state, ticket) {
      onAttachDurable(state, ticket);
      return continueLoad(state);
    },
  },
} satisfies Owner<WithBulk>;

const rules: Rules<WithBulk, Bulk> = {
  run: whenServingEnds((state: WithBulk) => failLoad(state, noLease())),
  attachment: { ...keep, loadEnded: "reset", emptied: "reset" },
  loadedName: keep,
};

type FilesRequest = Extract<PeerRequest, { kind: "describe" | "checkpoint" | "upload" | "load" | "attachUpload" }>;

export function onFilesRequest(state: WithBulk, request: FilesRequest, from: ReplyTo): Effects {
  switch (request.kind) {
    case "describe":
      return [reply(from, hasNoSuccessor(state) ? { described: describe(state) } : { fault: noLease() })];
    case "checkpoint": {
      const { epoch, lsn } = state.replica;
      // A replica that has applied a record of that epoch has none that the log has given up before it.
      if (epoch >= request.epoch && lsn >= request.lsn) return offerCheckpoint(state, request.name, from);
      return [reply(from, { fault: fault("TOO_STALE", "the replica has not applied that record yet; try again") })];
    }
    case "upload": {
      const why = uploadFault(state, request.bytes);
      if (why !== undefined) return [reply(from, { fault: why })];
      return [{ kind: "acceptUpload", name: uploadName(request.fragment, request.name) }, reply(from, { done: true })];
    }
    case "load":
      return onLoadRequest(state, request, from);
    case "attachUpload":
      return onAttachRequest(state, request, from);
  }
}

function describe(state: WithBulk): DescribedFragment {
  const { fragment, range, epoch, lsn, rows, bytes } = state.replica;
  const obstacle = obstacleToLoad(state);
  return {
    ...{ id: state.config.table.id, fragment, epoch, lsn, rows, bytes, rules: rulesOf(state) },
    ...{ from: toBase64(range.from), to: range.to === undefined ? null : toBase64(range.to) },
    nodes: [...state.assignment.livePeers, state.config.node],
    indexes: (indexesOf(state)?.defs ?? []).map((def) => ({ ...def, fields: def.fields.map((path) => [...path]) })),
    ...(obstacle !== undefined && { obstacle }),
  };
}

function uploadFault(state: WithBulk, bytes: number): Fault | undefined {
  const { store } = state.wiring;
  const { node } = state.config;
  if (store.takesFiles?.() !== true) return fault("NOT_POSSIBLE", `${node} does not use RocksDB yet`);
  const hasRoom = !isDiskSpaceLow(state) && (store.freeBytes?.() ?? bytes) >= bytes;
  return hasRoom
    ? undefined
    : fault("LOG_FULL", `the disk of node ${node} has no room for ${bytes} more bytes; free space there, or add nodes`);
}

function onAttachRequest(state: WithBulk, request: AttachRequest, from: ReplyTo): Effects {
  const stage = stageOf(state, request);
  const answer = reply(from, stage === "missing" ? { fault: missingFiles(state) } : { done: stage === "durable" });
  return [...(state.mode.kind === "following" ? beginAttach(state, request) : none), answer];
}

interface LoadEnd {
  readonly writes: readonly StoreWrite[];
  readonly clears: readonly StoreClear[];
}

/** Call before the replica advances to `record`. Undefined unless that ends a load. */
export function endLoad(state: WithBulk, record: FragmentRecord): LoadEnd | undefined {
  const { [$bulk]: bulk, replica, wiring, deferred } = state;
  if (!replica.isLoading) return undefined;
  replica.isLoading = false;
  if (record.kind === "load") {
    bulk.loadedName = bulk.attachment?.request.name;
    if (bulk.run !== undefined) deferred.push(reply(bulk.run.from, { done: true }));
    bulk.run = undefined;
    return { writes: [], clears: [] };
  }
  deferred.push(...failLoad(state, fault("CONFLICT", "the load was interrupted")));
  const clears = [rowRange(replica.prefix, replica.range)];
  return { writes: replica.indexes.length === 0 ? [] : wiring.indexes.requestSweep(replica.prefix, clears), clears };
}
