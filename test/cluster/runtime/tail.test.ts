import assert from "node:assert/strict";
import { cp, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { serverFolder } from "../../../cluster/nats-server/disks.js";
import type { Engine } from "../../../cluster/nats-server/nats-server.js";
import { until } from "../../../cluster/nats-server/until.js";
import type { Connection } from "../../../cluster/runtime/connection.js";
import { pullPrefix } from "../../../cluster/runtime/pull-loop.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { hangMs } from "../../hang.js";
import { WorldBench, wordsOf } from "./support.js";

const serverPid = (engine: Engine): number => engine.servers()[0]?.pid ?? 0;

describe("log tail", () => {
  const bench = new WorldBench();
  after(() => bench.close());

  it("delivers records in order from the given sequence, reports idle, and continues with new records", async () => {
    const engine = await bench.engine();
    const { connection, inbox, log } = await bench.streams(engine);
    for (const words of ["a", "b", "c"]) await log.surely(words.charCodeAt(0), words, 0);
    const all = bench.follower(connection, inbox);
    const late = bench.follower(connection, inbox, 3);
    assert.ok(await until(() => all.told.includes("idle 3") && late.told.includes("idle 3"), hangMs));
    await log.surely(200, "d", 0);
    assert.ok(await until(() => all.told.includes("record 4 d") && late.told.includes("record 4 d"), hangMs));
    assert.deepEqual(all.records(), ["record 1 a", "record 2 b", "record 3 c", "record 4 d"]);
    assert.deepEqual(late.records(), ["record 3 c", "record 4 d"]);
    const [first] = all.messages;
    assert.equal(first?.kind === "followed" ? first.pending : -1, 2);
  });

  it("delivers only the selected subjects, and keeps its position when they change", async () => {
    const { connection, inbox, log } = await bench.streams(await bench.engine());
    const stream = streams.log(0);
    const follower = bench.follower(connection, inbox);
    follower.tails.follow("node", stream, 1, [subjects.log(0, 1), subjects.log(0, 2)]);
    for (const fragment of [3, 1, 2, 4]) await log.surely(fragment, `f${fragment}`, 0);
    assert.ok(await until(() => follower.told.includes("idle 4"), hangMs));
    assert.deepEqual(follower.records(), ["record 2 f1", "record 3 f2"]);

    follower.tails.refilter("node", stream, [subjects.log(0, 3), subjects.log(0, 4)]);
    await log.surely(1, "removed", 2);
    await log.surely(3, "added", 1);
    assert.ok(await until(() => follower.told.includes("record 6 added"), hangMs));
    assert.deepEqual(follower.records().slice(2), ["record 4 f4", "record 6 added"]);
    assert.ok(!follower.messages.some((message) => message.kind === "followNews" && message.news !== "idle"));
  });

  it("neither skips nor repeats records while the server is killed repeatedly", async () => {
    const engine = await bench.engine();
    const { connection, inbox, log } = await bench.streams(engine);
    const follower = bench.follower(connection, inbox);
    const want: string[] = [];
    let stop = false;
    const writing = (async () => {
      let seq = 0;
      for (let n = 0; !stop || n < 100; n++) {
        seq = await log.surely(1, `w${n}`, seq, 15_000);
        want.push(`record ${seq} w${n}`);
      }
    })();
    for (let kills = 0; kills < 2; kills++) {
      const before = want.length;
      assert.ok(await until(() => want.length > before + 20, hangMs));
      process.kill(serverPid(engine), "SIGKILL");
      assert.ok(await until(() => !connection.isUp(), hangMs));
      assert.ok(await until(() => connection.isUp(), hangMs));
    }
    stop = true;
    await writing;
    assert.ok(want.length >= 100);
    assert.ok(await until(() => follower.records().length >= want.length, hangMs));
    assert.deepEqual(follower.records(), want);
    assert.ok(follower.tails.made() >= 3);
  });

  it("reports that a log stream was lost and recreated, and follows the new one", async () => {
    const engine = await bench.engine();
    const { connection, inbox, log } = await bench.streams(engine);
    await log.surely(1, "old", 0);
    const follower = bench.follower(connection, inbox);
    assert.ok(await until(() => follower.told.includes("idle 1"), hangMs));
    const manager = await connection.nats.jetstreamManager();
    await manager.streams.delete(streams.log(0));
    assert.ok(await until(() => follower.told.includes("recreated 0"), hangMs));
    assert.deepEqual(
      follower.told.filter((line) => line.startsWith("gone")),
      ["gone 0"],
    );
    await log.surely(1, "new", 0);
    assert.ok(await until(() => follower.told.includes("record 1 new"), hangMs));
  });

  it("never recreates a ledger, but reports it as gone and retries", async () => {
    const engine = await bench.engine();
    const { connection, inbox, log } = await bench.streams(engine);
    const follower = bench.follower(connection, inbox, 1, streams.ledger(0));
    assert.ok(await until(() => follower.told.includes("idle 0"), hangMs));
    const manager = await connection.nats.jetstreamManager();
    await manager.streams.delete(streams.ledger(0));
    assert.ok(await until(() => follower.told.includes("gone 0"), hangMs));
    assert.deepEqual(await log.stream(streams.ledger(0)), { kind: "gone" });
  });

  it("reports that the stream was rolled back, and starts over", async () => {
    const dataDir = await bench.folder();
    const engine = await bench.engine({}, dataDir);
    const { connection, inbox, log } = await bench.streams(engine);
    await log.surely(1, "a", 0);
    await log.surely(2, "b", 0);
    const store = join(dataDir, "nats", "0", "jetstream");
    const kept = join(dataDir, "kept");
    await cp(store, kept, { recursive: true });
    await log.surely(3, "c", 0);
    await log.surely(4, "d", 0);
    const follower = bench.follower(connection, inbox);
    assert.ok(await until(() => follower.told.includes("idle 4"), hangMs));
    // Replace the folder with its older copy while the server is down.
    await engine.stop();
    await rm(store, { recursive: true });
    await cp(kept, store, { recursive: true });
    await bench.engine({ port: engine.servers()[0]?.port ?? 0 }, dataDir);
    assert.ok(await until(() => follower.told.some((line) => line.startsWith("regressed")), hangMs));
    const at = follower.told.findIndex((line) => line.startsWith("regressed"));
    assert.equal(follower.told[at], "regressed 2");
    assert.ok(await until(() => follower.told.slice(at).includes("idle 2"), hangMs));
    assert.deepEqual(follower.told.slice(at, at + 3), ["regressed 2", "record 1 a", "record 2 b"]);
    await log.surely(5, "e", 0);
    assert.ok(await until(() => follower.told.includes("record 3 e"), hangMs));
  });

  it("reports a rollback after which other subjects have reused the sequences", async () => {
    const dataDir = await bench.folder();
    const engine = await bench.engine({}, dataDir);
    const { connection, inbox, log } = await bench.streams(engine);
    await log.surely(1, "a", 0);
    const [store, kept] = [join(dataDir, "nats", "0", "jetstream"), join(dataDir, "kept")];
    await cp(store, kept, { recursive: true });
    await log.surely(1, "lost", 1);
    const follower = bench.follower(connection, inbox);
    follower.tails.follow("node", streams.log(0), 1, [subjects.log(0, 1)]);
    assert.ok(await until(() => follower.told.includes("idle 2"), hangMs));
    await engine.stop();
    await rm(store, { recursive: true });
    await cp(kept, store, { recursive: true });
    // On another port, so that the stream has grown again before the follower reconnects.
    const hidden = await bench.engine({}, dataDir);
    await (await bench.streams(hidden)).log.surely(2, "other", 0);
    await hidden.stop();
    await bench.engine({ port: engine.servers()[0]?.port ?? 0 }, dataDir);
    assert.ok(await until(() => follower.told.includes("regressed 2"), hangMs));
  });

  it("follows a steady flow of records through every kind of pull with one consumer", async () => {
    const { connection, inbox, log } = await bench.streams(await bench.engine({ durability: "interval" }));
    const kinds = new Set<string>();
    const publish: Connection["publish"] = (subject, payload = new Uint8Array(), reply = "", headers = "") => {
      const { batch, no_wait: isDrained } = fieldsOf(JSON.parse(wordsOf(payload)));
      kinds.add(`${batch} ${isDrained}`);
      connection.publish(subject, payload, reply, headers);
    };
    const follower = bench.follower({ ...connection, publish }, inbox);
    assert.ok(await until(() => kinds.has("1 false"), hangMs), "an idle pull");
    let seq = 0;
    const write = async (isDone: () => boolean): Promise<boolean> => {
      seq = await log.surely(1, "w", seq);
      return isDone();
    };
    kinds.clear();
    assert.ok(await until(() => write(() => kinds.has("8 false") && kinds.has("4096 true")), hangMs, 10), "batches");
    kinds.clear();
    follower.tails.expedite();
    assert.ok(await until(() => write(() => kinds.has("4096 false")), hangMs, 5), "a continuous pull");
    assert.ok(await until(() => follower.records().length === seq, hangMs));
    assert.equal(follower.tails.made(), 1);
  });

  const restrictions: Readonly<Record<string, (config: string) => string>> = {
    "its user may not pull": (config) => config.replaceAll(`"${pullPrefix}*.*",`, ""),
    "the server limits pulls": (config) =>
      config.replace('"store_dir"', '"limits": {"max_request_batch": 2}, "store_dir"'),
  };
  for (const [restriction, edit] of Object.entries(restrictions))
    it(`has records pushed if ${restriction}`, async () => {
      const dataDir = await bench.folder();
      const engine = await bench.engine({}, dataDir);
      const { connection: core, log } = await bench.streams(engine);
      const file = join(serverFolder(dataDir, 0), "nats-server.conf");
      await writeFile(file, edit(await readFile(file, "utf8")));
      process.kill(serverPid(engine), "SIGKILL");
      assert.ok(await until(() => !core.isUp(), hangMs));
      const words = "x".repeat(100_000);
      await Promise.all(Array.from({ length: 100 }, (_, n) => log.surely(1000 + n, words, 0, hangMs)));
      const connection = await bench.link(engine, "node");
      const follower = bench.follower(connection, bench.inbox(connection));
      assert.ok(await until(() => follower.records().length === 100, hangMs));
      const consumers = await (await core.nats.jetstreamManager()).consumers.list(streams.log(0)).next();
      assert.ok(consumers.some(({ config }) => config.deliver_subject !== undefined));
    });

  it("reads a large stream completely", async () => {
    const engine = await bench.engine({ durability: "interval" });
    const { connection, inbox, log } = await bench.streams(engine);
    const words = "x".repeat(100_000);
    await Promise.all(Array.from({ length: 300 }, (_, n) => log.surely(1000 + n, words, 0)));
    const follower = bench.follower(connection, inbox);
    assert.ok(await until(() => follower.records().length === 300, hangMs));
    const seqs = follower.messages.flatMap((message) => (message.kind === "followed" ? [message.record.seq] : []));
    assert.deepEqual(
      seqs,
      Array.from({ length: 300 }, (_, n) => n + 1),
    );
    const [first] = follower.messages;
    assert.equal(first?.kind === "followed" ? wordsOf(first.record.bytes).length : 0, words.length);
  });
});
