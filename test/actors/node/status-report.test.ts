import assert from "node:assert/strict";
import { createSessions } from "../../../actors/leader/sessions.js";
import { beat, onBeatAnswer } from "../../../actors/node/heartbeat.js";
import { createParking } from "../../../actors/node/parking.js";
import type { NodeState } from "../../../actors/node/state.js";
import { createServices } from "../../../actors/shard/services/index.js";
import { decodeHeartbeat, type ReplicaStatus } from "../../../src/api/protocol/control.js";
import { defaultTiming, limits } from "../../../src/base/config/limits.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { countingTickets } from "../../../src/base/kernel/tickets.js";
import { RecentSamples } from "../../../src/control/health/recent-samples.js";
import { StoredView } from "../../../src/control/ledger/stored-view.js";
import { createTail } from "../../../src/control/ledger/tail.js";
import { createCapacityMeter } from "../../../src/prediction/load/capacity.js";
import { must } from "../../results.js";
import { SimStore } from "../../sim/store.js";

const partition = 1;
const context = { nowMs: 0, wallMs: 0, random: seededRandom(1) };
const granted = { term: 1, leaseMs: 1500, viewSeq: 0, checkpoint: [], verify: [], drained: false };

/** The part of a node's state that heartbeats use, with idle replicas and a full report due. */
function nodeWith(replicas: number, indexes: ReplicaStatus["indexes"]): NodeState {
  const store = new SimStore("s");
  const services = createServices(store);
  for (let number = 0; number < replicas; number++) {
    const fragment = number * limits.controlPartitions + partition;
    const counts = { epoch: 1, lsn: 1, markerLsn: 0, durableSeq: 1, rows: 0, bytes: 0 };
    services.reports.amend({ fragment, state: "following", sparse: false, ...counts, indexes }, false);
  }
  const tickets = countingTickets();
  const tail = createTail({ partition, tickets });
  const read = tail.start().find((effect) => effect.kind === "readLog");
  assert.ok(read?.kind === "readLog");
  tail.on({ kind: "logRead", ticket: read.ticket, outcome: { kind: "none" } });
  return {
    config: { id: "n1", zone: "z", weight: 1, incarnation: "i", storeId: "s", bootCount: 1, timing: defaultTiming },
    partitions: [undefined, { tail, stored: new StoredView(store, partition), reportAll: true, unreported: new Set() }],
    ...{ services, tickets, beats: new Map(), parking: createParking(store), leaving: false },
    activeAtMs: 0,
    ...{ wiring: { store }, power: createCapacityMeter(undefined), recentSamples: new RecentSamples() },
  } as unknown as NodeState;
}

describe("a full status report that does not fit into one heartbeat", () => {
  for (const { replicas, indexes } of [
    { replicas: 4100, indexes: 0 },
    { replicas: 3900, indexes: 8 },
  ])
    it(`counts once all ${replicas} replicas with ${indexes} indexes have arrived, even if a heartbeat is lost`, () => {
      const built = Array.from({ length: indexes }, (_, at) => ({ index: at + 1, isWhole: true, rows: 100_000 }));
      const state = nodeWith(replicas, built);
      const sessions = createSessions(defaultTiming);
      for (let sent = 1; sessions.get("n1")?.hasFullReport !== true; sent++) {
        assert.ok(sent < 10, "the report does not end");
        const ask = beat(state, context).find(({ kind }) => kind === "ask");
        assert.ok(ask?.kind === "ask");
        assert.ok(pack(ask.body).length < 1024 * 1024);
        if (sent === 2) onBeatAnswer(state, ask.ticket, { kind: "timeout" }, context);
        else {
          const wantAll = !sessions.renew(must(decodeHeartbeat(ask.body)), 0).hasReportStarted;
          onBeatAnswer(state, ask.ticket, { kind: "answer", body: { ...granted, wantAll } }, context);
        }
      }
      assert.equal(sessions.get("n1")?.statuses.size, replicas);
    });
});
