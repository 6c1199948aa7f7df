// Trouble in one replica, statistic or disk must not spread to the rest of the cluster.

import assert from "node:assert/strict";
import type { Heartbeat } from "../../../src/api/protocol/control.js";
import { emptyBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Message } from "../../../src/base/kernel/context.js";
import type { LogRecord, Request, WorldMessage } from "../../../src/base/kernel/effect.js";
import type { Fault } from "../../../src/base/kernel/fault.js";
import { invariant } from "../../../src/base/kernel/invariant.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { rowKey, tablePrefix } from "../../../src/data/fragment/layout.js";
import { decodeRecord, encodeRecord } from "../../../src/data/fragment/record.js";
import { testHash } from "../../hash.js";
import { at } from "../shard/replica-world.js";
import { nodes, SmallCluster } from "./small-cluster.js";

/** Moves writes of the key `bad` out of their fragment's range. */
function misplace(log: LogRecord): LogRecord {
  const record = decodeRecord(log.bytes, testHash);
  if (!record.ok || !record.value.changes.some(({ position }) => sameBytes(position, at("bad")))) return log;
  const changes = record.value.changes.map((change) => ({ ...change, position: at("z") }));
  return { ...log, bytes: encodeRecord({ ...record.value, changes }, testHash).bytes };
}

function withMisplacedWrites(message: WorldMessage): WorldMessage {
  if (message.kind === "followed") return { ...message, record: misplace(message.record) };
  if (message.kind !== "logRead" || message.outcome.kind !== "record") return message;
  return { ...message, outcome: { kind: "record", record: misplace(message.outcome.record) } };
}

function withWrongStatistics(message: Message): Message {
  const body = (message as Request).body as Heartbeat | undefined;
  if (body?.kind !== "heartbeat") return message;
  const statuses = body.statuses.map((status) => ({ ...status, rows: -5, bytes: 0.5, mix: { spread: 7, writes: 0 } }));
  const wrong = { ...body, statuses: [...statuses, {}], incidents: [{}], freeBytes: -1, power: { qps: Number.NaN } };
  return { ...message, body: wrong } as Message;
}

describe("containment", () => {
  let cluster: SmallCluster;
  beforeEach(() => {
    cluster = new SmallCluster();
    cluster.createTable("t", ["m"]);
    cluster.createTable("other", []);
    for (const table of ["t", "other"]) cluster.put(table, "a", 1);
  });
  afterEach(() => cluster.close());

  it("a primary that violates an invariant is closed, replaced as primary, and reopened", () => {
    const { id, primary } = cluster.fragment("t");
    const shelf = rowKey(tablePrefix(0, 1), emptyBytes).subarray(1);
    // Fails gets in the node's step, the shard's own steps, and loading the replica.
    cluster.onRead = (node, key) => invariant(node !== primary || !sameBytes(key.subarray(1, 5), shelf), "planted");
    assert.deepEqual(cluster.get("t", "a"), { n: 1 });
    assert.notEqual(cluster.fragment("t").primary, primary);
    cluster.pass(2000);
    assert.equal(cluster.status(primary, id)?.state, "faulted");
    for (const table of ["t", "other"]) cluster.put(table, "b", 2);
    cluster.onRead = () => undefined;
    cluster.untilRows(id, 2);
    assert.deepEqual(new Set(cluster.incidents()), new Set([`${primary} replicaClosed`]));
  });

  /** Writes the key `bad`, and damages a follower's messages until it requests a copy. Returns how often it failed. */
  function failuresUntilCopied(damage: (message: WorldMessage) => WorldMessage): number {
    const { id, primary } = cluster.fragment("t");
    const follower = primary === "n1" ? "n2" : "n1";
    cluster.pass(3000);
    let isCopied = false;
    cluster.onMessage = (host, message) => {
      isCopied ||= ((message as Request).body as Message | undefined)?.kind === "copy";
      return host === follower && !isCopied ? damage(message as WorldMessage) : message;
    };
    cluster.put("t", "bad", 2);
    cluster.untilRows(id, 2);
    assert.ok(isCopied);
    assert.deepEqual(new Set(cluster.incidents()), new Set([`${follower} replicaClosed`]));
    return cluster.logged.filter((line) => line === `${follower} shardFailed`).length;
  }

  it("a follower that keeps failing on a record is replaced by a copy, and its node stays up", () => {
    // After reopening, the follower reads the record twice: as the end of the log, and then to apply it.
    let reads = 0;
    const failures = failuresUntilCopied((message) => {
      if (message.kind !== "logRead") return withMisplacedWrites(message);
      const { outcome } = message;
      const isBad = outcome.kind === "record" && misplace(outcome.record) !== outcome.record;
      invariant(!isBad || ++reads % 2 === 1, "planted");
      return message;
    });
    assert.equal(failures, 2);
  });

  it("a follower that fails on a record outside its range is copied without applying it again", () => {
    assert.equal(failuresUntilCopied(withMisplacedWrites), 1);
  });

  it("wrong statistics are logged and cost no lease", () => {
    cluster.onMessage = (_host, message) => withWrongStatistics(message);
    cluster.pass(4000);
    cluster.createTable("new", []);
    assert.deepEqual([cluster.get("other", "a"), cluster.incidents()], [{ n: 1 }, []]);
    assert.ok(cluster.logged.includes("leader messageRejected"));
  });

  it("an undecodable peer request is logged", () => {
    assert.ok("fault" in cluster.request(subjects.peer("n1"), { kind: "unheard of" }));
    assert.ok(cluster.logged.includes("n1 messageRejected"));
  });

  it("a node with a full disk hands over its primaries, stops buffering, and catches up later", () => {
    const { id, primary } = cluster.fragment("t");
    cluster.space.set(primary, "exhausted");
    cluster.pass(2000);
    cluster.put("t", "b", 2);
    cluster.pass(3000);
    assert.deepEqual([cluster.status(primary, id)?.state, cluster.status(primary, id)?.rows], ["behind", 1]);
    cluster.space.clear();
    cluster.untilRows(id, 2);
  });

  it("with all disks full, reads and retries succeed and new writes are rejected", () => {
    cluster.put("t", "a", 2, { requestId: "earlier" });
    for (const node of nodes) cluster.space.set(node, "full");
    cluster.pass(1000);
    const { fault } = cluster.request(subjects.query("t", "put"), { key: "a", doc: { n: 3 } });
    assert.equal((fault as Fault).code, "LOG_FULL");
    cluster.put("t", "a", 2, { requestId: "earlier" });
    assert.deepEqual(cluster.get("t", "a"), { n: 2 });
    cluster.space.clear();
    cluster.put("t", "a", 4);
  });
});
