import assert from "node:assert/strict";
import { readChunk, rowsPart } from "../../../src/fragment/chunk.js";
import { defaultCopyBounds } from "../../../src/fragment/copy-rate.js";
import { rowRange, windowRange } from "../../../src/fragment/layout.js";
import { readReplica } from "../../../src/fragment/reshape.js";
import { emptyBytes, toHex } from "../../../src/kernel/bytes.js";
import { seededRandom } from "../../../src/kernel/random.js";
import type { CopyChunk, PeerRequest } from "../../../src/protocol/peer.js";
import { FakeLog, fragment, Node, put, write } from "./replica-world.js";

const rows = 300;
const remove = (key: string) => write("delete", key, {}, `delete-${key}`);

/** `n2` has missed `change`, and the log no longer has those records. */
function outdated(change: (n1: Node) => void, clusterVersion?: number): { n1: Node; n2: Node } {
  const log = new FakeLog();
  const [n1, n2] = ["n1", "n2"].map((id) => new Node(id, log, { ...defaultCopyBounds, chunkBytes: 4096 })) as [
    Node,
    Node,
  ];
  n1.assign(1, "n1", []);
  n1.lease(1e9);
  n1.exec(...Array.from({ length: rows }, (_, n) => put(`k${n}`, n)));
  n2.assign(1, "n1", ["n1"]);
  assert.equal(n2.rows, rows);
  change(n1);
  n1.tell({ kind: "checkpoint" });
  log.trim(log.records.at(-1)?.seq ?? 0);
  n2.restart();
  n2.assign(1, "n1", ["n1"], clusterVersion === undefined ? {} : { clusterVersion });
  assert.equal(n2.state, "copying");
  return { n1, n2 };
}

/** Answers up to `limit` requests, and returns the number of rows sent. An old source ignores the fingerprints. */
function copy(destination: Node, source: Node, { limit = 1000, isOldSource = false } = {}): number {
  let sent = 0;
  for (let round = 0, answered = 0; round < 1000 && answered < limit && !destination.is("following"); round++) {
    const [ask] = destination.asks;
    if (ask === undefined) {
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

  it("serves no row until all are compared", () => {
    const { n1, n2 } = outdated(changeFew);
    copy(n2, n1, { limit: 2 });
    assert.deepEqual([n2.state, n2.stores("k99"), n2.sees("k99")], ["copying", true, "UNAVAILABLE"]);
  });

  it("copies everything from a source of an older version", () => {
    const { n1, n2 } = outdated(changeFew);
    assert.equal(copy(n2, n1, { isOldSource: true }), n1.rows);
    assertSame(n2, n1);
  });

  it("keeps no uncompared row while an older version could open the store", () => {
    const { n1, n2 } = outdated(changeFew, 2);
    copy(n2, n1, { limit: 1 });
    assert.equal(n2.stores("k99"), false);
  });

  it("replaces a row that differs although its version is the same", () => {
    const { n1, n2 } = outdated(changeFew);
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
      copy(n2, n1, { limit: random.below(4) });
      n2.restart();
      n2.assign(1, "n1", ["n1"]);
      copy(n2, n1, { isOldSource: seed % 4 === 0 });
      assertSame(n2, n1, `seed ${seed}`);
    }
  });
});
