import assert from "node:assert/strict";
import type { CopyChunk, PeerRequest } from "../../../src/api/protocol/peer.js";
import { emptyBytes, toHex } from "../../../src/base/kernel/bytes.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { readChunk, rowsPart } from "../../../src/data/fragment/chunk.js";
import { defaultCopyBounds } from "../../../src/data/fragment/copy-rate.js";
import { historyKeyspace, rowRange, windowRange } from "../../../src/data/fragment/layout.js";
import { readReplica } from "../../../src/data/fragment/reshape.js";
import { FakeLog, fragment, Node, put, write } from "./replica-world.js";

const rows = 300;
const byN = { id: 1, name: "byN", fields: [["n"]] };
const remove = (key: string) => write("delete", key, {}, `delete-${key}`);

/** `n2` has missed `change`, and the log no longer has those records. */
function outdated(change: (n1: Node) => void): { log: FakeLog; n1: Node; n2: Node } {
  const log = new FakeLog();
  const [n1, n2] = ["n1", "n2"].map((id) => new Node(id, log, { ...defaultCopyBounds, chunkBytes: 4096 })) as [
    Node,
    Node,
  ];
  for (const node of [n1, n2]) node.index(byN);
  n1.assign(1, "n1", []);
  n1.lease(1e9);
  n1.exec(...Array.from({ length: rows }, (_, n) => put(`k${n}`, n)));
  n2.assign(1, "n1", ["n1"]);
  assert.equal(n2.rows, rows);
  change(n1);
  n1.tell({ kind: "checkpoint" });
  log.trim(log.records.at(-1)?.seq ?? 0);
  n2.restart();
  n2.assign(1, "n1", ["n1"]);
  assert.equal(n2.state, "copying");
  return { log, n1, n2 };
}

/** Answers up to `limit` requests, and returns the number of rows sent. An old source ignores the fingerprints. */
function copy(destination: Node, source: Node, { limit = 1000, isOldSource = false } = {}): number {
  let sent = 0;
  for (let round = 0, answered = 0; round < 1000 && answered < limit && !destination.is("following"); round++) {
    const [ask] = destination.asks;
    if (ask === undefined) {
      destination.loadAll();
      destination.pass(5);
      continue;
    }
    const body = isOldSource ? { ...(ask.body as PeerRequest), held: undefined } : ask.body;
    const answer = source.answerTo({ ...ask, body }) as { chunk?: CopyChunk };
    const entries = readChunk(answer.chunk?.block ?? emptyBytes);
    assert.ok(entries.ok);
    sent += entries.value.filter(({ key }) => key[0] === rowsPart).length;
    destination.answer(ask, answer);
    answered++;
  }
  return sent;
}

function contents({ store }: Node): string[] {
  const replica = readReplica(store, fragment);
  assert.ok(replica !== undefined);
  return [rowRange(replica.prefix, replica.range), windowRange(fragment)].flatMap(({ from, to }) =>
    [...store.range(from, to, false)].map(({ key, value }) => `${toHex(key)} ${toHex(value)}`),
  );
}

function assertSame(n2: Node, n1: Node, what = ""): void {
  assert.deepEqual([n2.state, n2.lsn, n2.rows], ["following", n1.lsn, n1.rows], what);
  assert.deepEqual(contents(n2), contents(n1), what);
  // Clearing rows, as before cluster version 4, leaves their entries to the sweep.
  n2.pass(100);
  assert.deepEqual(n2.indexFaults(), [], what);
}

function loseHistory({ store }: Node): void {
  const clears = [{ from: Uint8Array.of(historyKeyspace), to: Uint8Array.of(historyKeyspace + 1) }];
  store.commit({ kind: "commit", writes: [], clears });
}

function changeFew(n1: Node): void {
  n1.exec(put("k7", -7), put("k200", -200), put("new", 1), remove("k0"), remove("k150"), remove("k99"));
}

describe("shard: copying over existing rows", () => {
  it("transfers little more than the changed rows, and removes deleted rows", () => {
    const { n1, n2 } = outdated(changeFew);
    const sent = copy(n2, n1);
    assert.ok(sent >= 3 && sent < 20, `${sent} rows were sent`);
    assertSame(n2, n1);
    assert.equal(n2.stores("k150"), false);
  });

  it("reads only the changed rows and a sample, also from an uncached store", () => {
    const { n1, n2 } = outdated(changeFew);
    n1.store.evict();
    n2.store.evict();
    copy(n2, n1);
    for (const { services, store } of [n1, n2]) {
      assert.ok(
        services.load.rowsRead >= 6 && services.load.rowsRead <= 14,
        `${services.load.rowsRead} rows were read`,
      );
      assert.deepEqual([...(store.cache?.counts.unplanned ?? ["no cache"])], []);
    }
    assertSame(n2, n1);
  });

  it("compares all rows if an index was created meanwhile, and so derives its entries", () => {
    const { n1, n2 } = outdated(changeFew);
    n2.restart();
    n2.index(byN, { ...byN, id: 2, name: "again" });
    n2.assign(1, "n1", ["n1"]);
    copy(n2, n1);
    assert.deepEqual(n2.indexFaults(), []);
    assertSame(n2, n1);
  });

  it("continues from a source that was itself copied later, after the first one is lost", () => {
    const { log, n1, n2 } = outdated(changeFew);
    const n3 = new Node("n3", log, { ...defaultCopyBounds, chunkBytes: 4096 });
    n3.assign(1, "n1", ["n1"]);
    copy(n3, n1);
    copy(n2, n1, { limit: 3 });
    n2.assign(1, "n1", ["n3"]);
    for (let tries = 0; tries < 6; tries++) {
      n2.timeOut();
      n2.pass(400);
    }
    assert.equal(n2.asks[0]?.subject, "foreshard.node.n3.peer");
    copy(n2, n3);
    assert.ok(
      n3.services.load.rowsRead > 0 && n3.services.load.rowsRead <= 6,
      `${n3.services.load.rowsRead} rows were read`,
    );
    assertSame(n2, n1);
  });

  for (const timeouts of [2, 100])
    it(`asks a peer for the history that the source lacks, ${timeouts > 2 ? "but not for ever" : "also a slow one"}`, () => {
      const { log, n1, n2 } = outdated(changeFew);
      const n3 = new Node("n3", log, { ...defaultCopyBounds, chunkBytes: 4096 });
      n3.assign(1, "n1", ["n1"]);
      copy(n3, n1);
      loseHistory(n1);
      n2.assign(1, "n1", ["n1", "n3"]);
      let asked = 0;
      for (let round = 0; round < 1000 && !n2.is("following"); round++) {
        if (n2.asks[0]?.subject === "foreshard.node.n3.peer" && asked++ < timeouts) n2.timeOut();
        else if (n2.letAnswer(n3) + n2.letAnswer(n1) === 0) n2.pass(5);
      }
      assert.deepEqual([asked, n2.services.load.rowsRead >= rows], timeouts > 2 ? [5, true] : [3, false]);
      assertSame(n2, n1);
    });

  it("catches up a finished copy whose log has been trimmed", () => {
    const { log, n1 } = outdated((primary) => primary.exec(put("k1", -1)));
    const n3 = new Node("n3", log, { ...defaultCopyBounds, chunkBytes: 4096 });
    n3.index(byN);
    n3.assign(1, "n1", ["n1"]);
    copy(n3, n1, { limit: 4 });
    changeFew(n1);
    n1.tell({ kind: "checkpoint" });
    log.trim(log.records.at(-1)?.seq ?? 0);
    copy(n3, n1);
    assert.ok(
      n1.services.load.rowsRead > rows && n1.services.load.rowsRead < rows + 20,
      `${n1.services.load.rowsRead} rows were read`,
    );
    assertSame(n3, n1);
  });

  it("keeps the index entries of an interrupted first copy", () => {
    const { log, n1 } = outdated(changeFew);
    const n3 = new Node("n3", log, { ...defaultCopyBounds, chunkBytes: 4096 });
    n3.index(byN);
    n3.assign(1, "n1", ["n1"]);
    copy(n3, n1, { limit: 4 });
    assert.deepEqual([n3.stores("k1"), n3.entries > 0], [true, true]);
    n3.restart();
    n3.assign(1, "n1", ["n1"]);
    copy(n3, n1);
    assertSame(n3, n1);
  });

  it("asks for the source's files instead, if it has less than half of the rows", () => {
    const asksForFiles = (added: number): boolean => {
      const { n1, n2 } = outdated((node) => node.exec(...Array.from({ length: added }, (_, n) => put(`new${n}`, n))));
      Object.assign(n1.store, { hasFiles: () => true });
      Object.assign(n2.store, { takesFiles: () => true });
      copy(n2, n1, { limit: 1 });
      n2.pass(20);
      return n2.asks.some(({ body }) => (body as PeerRequest).kind === "files");
    };
    assert.deepEqual([10, 3 * rows].map(asksForFiles), [false, true]);
  });

  it("compares all rows on a node that has a fragment's only replica", () => {
    const { n1, n2 } = outdated(changeFew);
    n2.services.parking.noteSoleReplicas(0, true);
    n2.corrupt("k123");
    copy(n2, n1);
    assertSame(n2, n1);
  });

  it("keeps no row of a record that the log lost while the copy was interrupted", () => {
    const { log, n1, n2 } = outdated(changeFew);
    copy(n2, n1);
    const n3 = new Node("n3", log, { ...defaultCopyBounds, chunkBytes: 4096 });
    n3.assign(1, "n1", ["n1"]);
    copy(n3, n1, { limit: 2 });
    n1.exec(put("k170-lost", 1));
    copy(n3, n1, { limit: 2 });
    assert.ok(n3.stores("k170-lost") && n3.is("copying"));
    log.lose(1);
    n2.assign(2, "n2", []);
    n3.restart();
    n3.assign(2, "n2", ["n2"]);
    copy(n3, n2);
    assertSame(n3, n2);
  });

  it("serves no row until all are compared", () => {
    const { n1, n2 } = outdated(changeFew);
    copy(n2, n1, { limit: 2 });
    assert.deepEqual([n2.state, n2.stores("k99"), n2.sees("k99")], ["copying", true, "UNAVAILABLE"]);
  });

  it("copies everything from a source that compares no rows", () => {
    const { n1, n2 } = outdated(changeFew);
    assert.equal(copy(n2, n1, { isOldSource: true }), n1.rows);
    assertSame(n2, n1);
  });

  it("replaces a row that differs although its version is the same, if all rows are compared", () => {
    const { n1, n2 } = outdated(changeFew);
    loseHistory(n1);
    n2.corrupt("k123");
    copy(n2, n1);
    assertSame(n2, n1);
  });

  it("converges after any changes, also across a restart", () => {
    for (let seed = 1; seed <= 12; seed++) {
      const random = seededRandom(seed);
      const [deleted, added] = [random.below(5) / 4, random.below(3) * 150];
      const { n1, n2 } = outdated((primary) => {
        const keys = Array.from({ length: rows }, (_, n) => `k${n}`).filter(() => random.next() < deleted);
        const fresh = Array.from({ length: added + 1 }, (_, n) => put(`k${random.below(3 * rows)}`, -n));
        primary.exec(...keys.map(remove), ...(deleted === 1 && added === 0 ? [] : fresh));
      });
      if (seed % 4 === 1) loseHistory(n1);
      copy(n2, n1, { limit: random.below(7) });
      n2.restart();
      n2.assign(1, "n1", ["n1"]);
      copy(n2, n1, { isOldSource: seed % 4 === 0 });
      assertSame(n2, n1, `seed ${seed}`);
    }
  });
});
