import assert from "node:assert/strict";
import { until } from "../../../cluster/nats-server/until.js";
import { recordHeaders } from "../../../cluster/runtime/checksum.js";
import type { Connection } from "../../../cluster/runtime/connection.js";
import { headerLine } from "../../../cluster/runtime/header-lines.js";
import type { Inbox } from "../../../cluster/runtime/inbox.js";
import { createLogStreams } from "../../../cluster/runtime/log.js";
import { StoredCopies } from "../../../cluster/runtime/stored-copies.js";
import { upgradeStreams } from "../../../cluster/runtime/stream-upgrade.js";
import type { AppendOutcome, LogSubject, ReadOutcome } from "../../../src/base/kernel/effect.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { hangMs } from "../../hang.js";
import { DamagingProxy, flipBit, type Passing } from "./damaging-proxy.js";
import { Calls, group0, options, WorldBench, wordsOf } from "./support.js";

const ledger = { stream: streams.ledger(0), subject: subjects.ledger(0) };
const lease = { stream: streams.lease, subject: subjects.lease(0) };
const isAppend = ({ isToServer, subject }: Passing): boolean => isToServer && subject.startsWith("foreshard.");
const inBody = ({ body }: Passing): void => flipBit(body, 0);
const shown = (read: ReadOutcome): string =>
  read.kind === "record" ? `${read.record.seq} ${wordsOf(read.record.bytes)}` : read.kind;

describe("damage between a host and JetStream", () => {
  const bench = new WorldBench();
  let proxy: DamagingProxy;
  let connection: Connection;
  let inbox: Inbox;
  let log: Calls;

  before(async () => {
    const engine = await bench.engine();
    proxy = new DamagingProxy(engine.servers()[0]?.port ?? 0);
    bench.last(() => proxy.close());
    ({ connection, inbox } = await bench.streams({ ...engine, coreServers: [await proxy.listen()] }));
    const times = { appendTimeoutMs: hangMs, readTimeoutMs: hangMs };
    log = new Calls(createLogStreams(inbox, times, { copies: new StoredCopies(connection) }));
  });
  afterEach(() => {
    proxy.tamper = () => undefined;
  });
  after(() => bench.close());

  const append = (to: LogSubject, words: string, expectedSeq: number): Promise<AppendOutcome> =>
    new Promise((resolve) => log.log.append({ log: to, bytes: Buffer.from(words), expectedSeq }, resolve));
  const readLast = (from: LogSubject): Promise<ReadOutcome> =>
    new Promise((resolve) => log.log.read({ log: from, at: "last", seq: 0 }, resolve));
  /** Stores a message without any check, like a writer that crashes before the acknowledgement. */
  const store = (fragment: number, words: string, headers: string): Promise<number> =>
    new Promise((resolve) =>
      inbox.ask(group0(fragment).subject, Buffer.from(words), { timeoutMs: hangMs, headers }, (answer) =>
        resolve(answer.kind === "message" ? answer.msg.json<{ seq: number }>().seq : 0),
      ),
    );
  const storeDamaged = (fragment: number, fence: number): Promise<number> =>
    store(fragment, "wrong", recordHeaders(group0(fragment).subject, fence, Buffer.from("right")));
  /** Changes the digit that follows `name` in the next message that has it. */
  const damageNumber = (name: string, isToServer = false): (() => boolean) =>
    proxy.damageNext(
      (message) => message.isToServer === isToServer && message.payload.includes(name),
      ({ payload }) => {
        const at = payload.indexOf(name) + name.length;
        payload.write(payload.toString("latin1", at, at + 1) === "9" ? "8" : "9", at);
      },
    );

  it("costs an intact append no read, also in a stream of an older release", async () => {
    const manager = await connection.nats.jetstreamManager();
    const { republish: _, ...older } = (await manager.streams.info(streams.log(1))).config;
    await manager.streams.delete(older.name);
    await manager.streams.add(older);
    const inOlder = (fragment: number) => ({ stream: older.name, subject: subjects.log(1, fragment) });
    assert.deepEqual(await append(inOlder(1), "a", 0), { kind: "stored", seq: 1 });
    assert.ok(await upgradeStreams(inbox, options, hangMs));
    const hasRead = proxy.damageNext(
      ({ subject }) => subject.includes("MSG.GET"),
      () => undefined,
    );
    const snapshot = { stream: streams.snapshot(0), subject: subjects.snapshot(0) };
    for (const to of [group0(1), inOlder(2), snapshot, { ...lease, subject: subjects.lease(1) }])
      assert.equal((await append(to, "a", 0)).kind, "stored");
    assert.equal(hasRead(), false);
  });

  it("leaves exactly the acknowledged records, whichever byte of an append is damaged", async () => {
    let seq = await log.surely(2, "first", 0);
    const follower = bench.follower(connection, inbox, seq + 1);
    const acknowledged: string[] = [];
    for (let at = 0, size = 1; at < size; at++) {
      proxy.damageNext(isAppend, ({ payload }) => {
        size = payload.length;
        flipBit(payload, at, at % 8);
      });
      const next = await log.surely(2, `r${at}`, seq, hangMs);
      assert.equal(shown(await log.read(2, "next", seq + 1)), `${next} r${at}`);
      acknowledged.push(`record ${next} r${at}`);
      seq = next;
    }
    assert.ok(await until(() => follower.records().length >= acknowledged.length, hangMs));
    assert.deepEqual(follower.records(), acknowledged);
    follower.tails.close();
  });

  it("lets a successor continue behind damaged messages, and still fences the others", async () => {
    const first = await log.surely(3, "a", 0);
    const last = await log.surely(3, "b", first);
    for (let other = 0; other < 9; other++) await log.surely(100 + other, "other", 0);
    const damaged = await storeDamaged(3, await storeDamaged(3, last));
    assert.equal(shown(await log.read(3, "last")), `${last} b`);
    assert.equal(shown(await log.read(3, "next", last + 1)), "none");
    assert.equal(shown(await log.read(3, "exact", damaged)), "none");
    assert.deepEqual(await log.append(3, "stale", first), { kind: "refused", lastSeq: last });
    assert.deepEqual(await log.append(3, "c", last), { kind: "stored", seq: damaged + 1 });
    await storeDamaged(4, 0);
    assert.equal(shown(await log.read(4, "last")), "none");
    assert.equal((await log.append(4, "a", 0)).kind, "stored");
  });

  it("refuses a deposed writer whose fence the server did not recognize", async () => {
    const last = await log.surely(5, "successor", 0);
    proxy.damageNext(isAppend, ({ payload }) => flipBit(payload, payload.indexOf("Expected")));
    assert.deepEqual(await log.append(5, "deposed", 0), { kind: "refused", lastSeq: last });
    assert.equal(shown(await log.read(5, "last")), `${last} successor`);
  });

  it("turns a damaged ledger record into an empty one, and repeats a lease record", async () => {
    proxy.damageNext(isAppend, inBody);
    assert.deepEqual(await append(ledger, "a", 0), { kind: "refused", lastSeq: 1 });
    assert.equal(shown(await readLast(ledger)), "1 ");
    assert.deepEqual(await append(ledger, "b", 1), { kind: "stored", seq: 2 });
    const follower = bench.follower(connection, inbox, 1, ledger.stream);
    assert.ok(await until(() => follower.records().length === 2, hangMs));
    assert.deepEqual(follower.records(), ["record 1 ", "record 2 b"]);
    follower.tails.close();
    proxy.damageNext(isAppend, inBody, 2);
    assert.equal((await append(lease, "mine", 0)).kind, "stored");
    assert.match(shown(await readLast(lease)), / mine$/);
  });

  it("reports no wrong sequence from an acknowledgement, a read or a stream's state", async () => {
    damageNumber('"seq":');
    assert.deepEqual(await log.append(6, "a", 0), { kind: "unknown" });
    const seq = await log.surely(6, "a", 0);
    for (const [at, isToServer] of [
      ["last", false],
      ["next", false],
      ["next", true],
      ["exact", true],
    ] as const) {
      const hasDamaged = damageNumber('"seq":', isToServer);
      assert.equal(shown(await log.read(6, at, seq)), `${seq} a`);
      assert.ok(hasDamaged());
    }
    const state = await log.stream();
    for (const name of ['"last_seq":', '"first_seq":', '"created":"']) {
      const hasDamaged = damageNumber(name);
      assert.deepEqual(await log.stream(), state);
      assert.ok(hasDamaged());
    }
  });

  it("delivers each record once and intact, including those of an older release", async () => {
    const seq = await store(7, "older", headerLine("Nats-Expected-Last-Subject-Sequence", 0));
    await log.surely(7, "newer", seq);
    for (const damage of [
      () => proxy.damageNext(({ body }) => body.toString() === "newer", inBody),
      () => damageNumber('"opt_start_seq":', true),
      () => damageNumber('"created":"'),
    ]) {
      const hasDamaged = damage();
      const follower = bench.follower(connection, inbox, seq);
      assert.ok(await until(() => follower.records().length >= 2, hangMs));
      assert.deepEqual(follower.told.slice(0, 2), [`record ${seq} older`, `record ${seq + 1} newer`]);
      assert.ok(hasDamaged());
      follower.tails.close();
    }
  });
});
