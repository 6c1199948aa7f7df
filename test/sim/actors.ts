// Creates the unmodified production actors for the simulator.

import { createLeader } from "../../actors/leader.js";
import { createNode } from "../../actors/node.js";
import { createRouter } from "../../actors/router.js";
import { limits } from "../../src/base/config/limits.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { type ChunksRequest, chunksJob, readChunks } from "../../src/data/fragment/chunk-reader.js";
import { type DigestRequest, digestJob, digestTree } from "../../src/data/fragment/digest.js";
import { defaultSharing } from "../../src/replication/log/shared-writer.js";
import type { Cast } from "./cast.js";

/** Short, so that every fragment has several turns in a run. */
const verifyPace = { bytesPerSecond: 1e9, everyMs: 8000 };

const logMovePace = { settleMs: 400, minRecords: 1 };

export function realCast(hash: Hash): Cast {
  return {
    node: (
      { id, zone, incarnation, storeId, bootCount, store },
      {
        partitions,
        logGroups,
        timing,
        copyBounds,
        ceilingQps,
        admission,
        sampleIntervalMs = 0,
        sharing = defaultSharing,
        verify = verifyPace,
      },
    ) =>
      createNode(
        {
          id,
          zone,
          weight: 1,
          incarnation,
          storeId,
          bootCount,
          partitions,
          logGroups,
          timing,
          copyBounds,
          sharing,
          ...admission,
          sampleIntervalMs,
          verify,
          ...(ceilingQps === undefined ? {} : { capacityLimit: { kind: "queries", perSecond: ceilingQps } }),
        },
        { store, hash },
      ),
    router: (id, { partitions, timing, routerRequests, routerBytes: bufferBytes = limits.routerBytes }) =>
      createRouter(
        { id, partitions, timing, reach: "core", maxRequests: routerRequests, bufferBytes, confirmsLedger: true },
        { hash },
      ),
    leader: (
      role,
      {
        partitions,
        logGroups,
        initialLogGroups,
        timing,
        snapshotEvery,
        logRetainBytes,
        logTailKept,
        holdVersion,
        leaderSettings,
      },
    ) =>
      createLeader(
        {
          ...role,
          partitions,
          logGroups,
          initialLogGroups,
          timing,
          snapshotEvery,
          logRetainBytes,
          logTailKept,
          holdVersion: holdVersion === true,
          logMovePace,
          ...leaderSettings?.(role.member),
        },
        { hash },
      ),
    jobs: {},
    storeJobs: {
      [chunksJob]: (input, store) => {
        // The simulated store has no checksums.
        const read = readChunks(store, input as ChunksRequest, hash, () => undefined);
        return read.ok ? { ok: true, output: read.value } : read;
      },
      [digestJob]: (input, store) => {
        const tree = digestTree(store, input as DigestRequest, hash);
        return tree.ok ? { ok: true, output: tree.value } : tree;
      },
    },
  };
}
