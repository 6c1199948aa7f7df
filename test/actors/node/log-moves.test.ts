// Subscriptions to selected subjects, and moves of a fragment's log between streams, in a small simulated cluster.

import assert from "node:assert/strict";
import type { WorldMessage } from "../../../src/base/kernel/effect.js";
import { isLogStream, isSharedLog, streams, subjects } from "../../../src/base/names/subjects.js";
import { decodeRecord, type FragmentRecord } from "../../../src/data/fragment/record.js";
import { decodeShared, released } from "../../../src/replication/log/shared-message.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import { nodes, SmallCluster } from "./small-cluster.js";

const sharing = { burstRecords: 1, anchorMessages: 256 };

function recordsOf(subject: string, bytes: Uint8Array): FragmentRecord[] {
  const entries = isSharedLog(subject) ? must(decodeShared(bytes, testHash)).entries : [{ lsn: 1, bytes }];
  return entries.filter(({ lsn }) => lsn !== released).map((entry) => must(decodeRecord(entry.bytes, testHash)));
}

/** A table of one fragment whose stream belongs to another node, which has the primaries of a second table. */
function misplacedLog(): { cluster: SmallCluster; id: number; stored: { stream: string; record: FragmentRecord }[] } {
  const cluster = new SmallCluster({ logGroups: 3, sharing });
  const stored: { stream: string; record: FragmentRecord }[] = [];
  cluster.admin("setPolicy", { policy: { mode: "static" } });
  cluster.createTable("others", ["b", "c", "d", "e", "f"]);
  cluster.createTable("t", []);
  const { id, primary } = cluster.fragment("t");
  cluster.world.log.onStored.push((stream, { subject, bytes }) => {
    if (isLogStream(stream))
      for (const record of recordsOf(subject, bytes)) if (record.fragment === id) stored.push({ stream, record });
  });
  cluster.put("t", "a", 0);
  cluster.admin("move", { table: "t", fragment: id, to: nodes.find((node) => node !== primary), role: true });
  cluster.until("the handover", () => stored.some(({ record }) => !record.writer.startsWith(primary)));
  return { cluster, id, stored };
}

function writeUntil(cluster: SmallCluster, condition: () => boolean): number {
  let n = 0;
  while (!condition()) {
    assert.ok(++n < 200, "the log did not move");
    cluster.put("t", "a", n);
    cluster.pass(50);
  }
  return n;
}

describe("node: log subscriptions and moves", function () {
  this.timeout(60_000);

  it("delivers a record only to the replicas of its fragment, also after a replica has moved", () => {
    const cluster = new SmallCluster({ nodes: 5, sharing });
    const keys = ["a", "b", "c", "d", "e", "f"];
    cluster.admin("setPolicy", { policy: { mode: "static" } });
    cluster.createTable("t", keys.slice(1));
    const replicas = (): string[] =>
      (cluster.admin("fragments", { table: "t" }).fragments as { id: number; replicas: { node: string }[] }[])
        .flatMap(({ id, replicas }) => replicas.map(({ node }) => `${id} ${node}`))
        .sort();
    const receivers = (): string[] => {
      const seen = new Set<string>();
      cluster.onMessage = (host, message) => {
        const given = message as WorldMessage;
        if (given.kind === "followed" && isLogStream(given.stream))
          for (const { fragment } of recordsOf(given.subject, given.record.bytes)) seen.add(`${fragment} ${host}`);
        return message;
      };
      for (let n = 0; n < 5; n++) for (const key of keys) cluster.put("t", key, n);
      cluster.pass(100);
      return [...seen].sort();
    };
    const before = replicas();
    assert.deepEqual(receivers(), before);

    const { id } = cluster.fragment("t");
    // These two nodes share a zone, so exactly one of them has a replica.
    const [from, to] = before.includes(`${id} n1`) ? ["n1", "n4"] : ["n4", "n1"];
    cluster.admin("move", { table: "t", fragment: id, from, to });
    cluster.pass(5000);
    assert.ok(replicas().includes(`${id} ${to}`));
    assert.deepEqual(receivers(), replicas());
    cluster.close();
  });

  it("does not read delivered shared messages again after a subscription has changed", () => {
    const cluster = new SmallCluster({ sharing });
    cluster.admin("setPolicy", { policy: { mode: "static" } });
    cluster.createTable("t", []);
    const { id, primary } = cluster.fragment("t");
    const writes = 40;
    const seen = { appends: 0, refilters: 0, reads: 0 };
    cluster.onEffect = (_host, effect) => {
      if (effect.kind === "refilter") seen.refilters++;
      if (!("log" in effect) || !isLogStream(effect.log.stream) || !isSharedLog(effect.log.subject)) return;
      if (effect.kind === "append") seen.appends++;
      if (effect.kind === "readLog" && effect.background !== true) seen.reads++;
    };
    for (let n = 0; n < writes; n++) cluster.put("t", "a", n);
    cluster.createTable("others", []);
    cluster.admin("move", { table: "t", fragment: id, to: nodes.find((node) => node !== primary), role: true });
    cluster.until("the handover", () => cluster.status(primary, id)?.state === "following");
    cluster.put("t", "a", writes);

    assert.ok(seen.appends > writes / 2 && seen.refilters > 0, JSON.stringify(seen));
    assert.ok(seen.reads < writes / 4, JSON.stringify(seen));
    cluster.close();
  });

  it("moves a log to its primary's stream without failing a write or breaking a watch", () => {
    const { cluster, id, stored } = misplacedLog();
    const watch = (cursor?: unknown) => cluster.request(subjects.query("t", "watch"), { cursor, waitMs: 0 });
    let { cursor } = watch();
    const isMoved = (): boolean => stored.at(-1)?.stream !== stored[0]?.stream && stored.at(-1)?.record.kind === "data";
    const writes = writeUntil(cluster, isMoved);

    const old = stored.filter(({ stream }) => stream === stored[0]?.stream);
    assert.equal(old.at(-1)?.record.kind, "redirect");
    const seen: unknown[] = [];
    for (let polls = 0; seen.length < writes && polls < 50; polls++) {
      const reply = watch(cursor);
      assert.equal(reply.fault, undefined);
      seen.push(...(reply.changes as { doc: { n: number } }[]).map(({ doc }) => doc.n));
      cursor = reply.cursor;
    }
    assert.deepEqual(
      seen,
      Array.from({ length: writes }, (_, at) => at + 1),
    );
    const lsn = stored.at(-1)?.record.lsn;
    cluster.until("all replicas", () => nodes.every((node) => cluster.status(node, id)?.lsn === lsn));
    assert.deepEqual(cluster.incidents(), []);
    cluster.close();
  });

  it("completes a move whose primary is cut off right after it has ended the old segment", () => {
    const { cluster, stored } = misplacedLog();
    const { primary } = cluster.fragment("t");
    const isEnded = (): boolean => stored.some(({ record }) => record.kind === "redirect");
    const stop = cluster.world.log.onStored.push(() => {
      if (isEnded())
        for (const { name } of cluster.world.seatsOf("control")) cluster.world.network.block(primary, name);
    });
    const writes = writeUntil(cluster, isEnded);
    cluster.pass(4000);
    cluster.world.log.onStored.splice(stop - 1);

    assert.notEqual(cluster.fragment("t").primary, primary);
    assert.deepEqual(cluster.get("t", "a"), { n: writes });
    cluster.put("t", "b", 1);
    const old = stored.filter(({ stream }) => stream === stored[0]?.stream);
    assert.equal(old.at(-1)?.record.kind, "redirect");
    assert.notEqual(stored.at(-1)?.stream, stored[0]?.stream);
    cluster.close();
  });

  it("accepts no write on a deposed primary whose old segment has been trimmed away", () => {
    const cluster = new SmallCluster({ logGroups: 1 });
    const { world } = cluster;
    cluster.admin("createTable", { name: "t", partitioning: "range", key: { partition: "string" }, replicas: 1 });
    const { primary } = cluster.fragment("t");
    let put: unknown;
    cluster.onMessage = (host, message) => {
      const { subject, body } = message as { subject?: string; body?: unknown };
      if (host === primary && subject === subjects.exec(primary)) put ??= body;
      return put === undefined || subject !== subjects.exec(primary) ? message : { kind: "woke", name: "none" };
    };
    world.network.ask("u0", subjects.query("t", "put"), { key: "a", doc: {} }, 100, () => undefined);
    cluster.until("the request", () => put !== undefined);
    // The primary cannot tell this from a move that it missed: it has no lease, and its subject is empty.
    for (const { name } of world.seatsOf("control")) world.network.block(primary, name);
    const ignored = cluster.onMessage;
    cluster.onMessage = (host, message) =>
      host === primary && (message as { stream?: string }).stream === streams.ledger(0)
        ? { kind: "woke", name: "none" }
        : ignored(host, message);
    cluster.pass(6000);
    world.log.trim("u0", streams.log(0), 1000);
    cluster.pass(100);

    const kinds: string[] = [];
    world.log.onStored.push((stream, { subject, bytes }) => {
      if (isLogStream(stream)) kinds.push(...recordsOf(subject, bytes).map(({ kind }) => kind));
    });
    cluster.onMessage = (host, message) =>
      host === primary && (message as { stream?: string }).stream === streams.ledger(0)
        ? { kind: "woke", name: "none" }
        : message;
    world.network.ask("u0", subjects.exec(primary), put, 3000, () => undefined);
    cluster.pass(3000);
    assert.deepEqual(kinds, ["rebase"]);
    cluster.close();
  });
});
