import assert from "node:assert/strict";
import type { DigestAnswer } from "../../../src/api/protocol/peer.js";
import { protocolVersion } from "../../../src/base/config/versions.js";
import { allRows } from "../../../src/data/fragment/digest-buckets.js";
import { bucketFaults } from "../../sim/check/digests.js";
import { fragment, type Node, put, servingAlone } from "./replica-world.js";

function finishScans({ store }: Node): void {
  while (store.digests.hasWork) store.commit({ kind: "commit", writes: [] });
}

/** Three replicas with `n1` as primary, during a move between the nodes of `pair`. */
function moving(pair: readonly string[], clusterVersion = protocolVersion) {
  const { log, n1, n2, n3 } = servingAlone();
  const all = [n1, n2, n3];
  for (const key of ["a", "b", "c"]) n1.exec(put(key, 1));
  for (const node of all) {
    if (node !== n1) node.tail();
    const peers = all.filter((other) => other !== node).map(({ id }) => id);
    const roles = { epoch: 1, primary: "n1", activatedLsn: 0, peers, livePeers: peers };
    node.tell({
      kind: "assign",
      assignment: { ...roles, clusterVersion, pair: { move: 1, nodes: pair } },
    });
    finishScans(node);
  }
  /** Returns the nodes that computed digests. */
  function compare(): string[] {
    n1.tell({ kind: "verify" });
    for (const node of [n2, n3]) node.tail(log.records.at(-1)?.seq);
    for (const node of all) node.digests();
    for (let round = 0; round < 10; round++) {
      n1.pass(20);
      for (const node of [n2, n3]) n1.letAnswer(node);
    }
    const body = { kind: "digest", fragment, lsn: n1.lsn, from: new Uint8Array(0), to: null };
    const ask = { kind: "ask", subject: "", body, timeoutMs: 1, ticket: 0 } as const;
    const isReady = (answer: unknown): boolean => (answer as { digest: DigestAnswer }).digest.state === "ready";
    return all.filter((node) => isReady(node.answerTo(ask))).map(({ id }) => id);
  }
  return { n1, n3, compare, rowsRead: () => all.map(({ services }) => services.load.rowsRead) };
}

describe("shard: comparing the source and destination of a move", () => {
  for (const [version, ...pair] of [
    [3, "n1", "n3"],
    [3, "n2", "n3"],
    [4, "n1", "n3"],
    [4, "n2", "n3"],
  ] as const) {
    it(`version ${version}: only ${pair.join(" and ")} compute digests`, () => {
      const { n1, compare } = moving(pair, version);
      assert.deepEqual(compare(), pair);
      assert.deepEqual(n1.verified, { lsn: n1.lsn, agree: pair, differ: [] });
    });

    it(`version ${version}: if ${pair.join(" and ")} differ, the next comparison lets all replicas vote`, () => {
      const { n1, n3, compare } = moving(pair, version);
      n3.corrupt("b");
      compare();
      assert.deepEqual([n1.verified, n1.incidents], [undefined, []]);
      compare();
      assert.deepEqual((n1.verified as { agree: string[] }).agree, ["n1", "n2"]);
      assert.deepEqual([n1.incidents, n3.state], [["replicaDiverged noticed"], "copying"]);
    });
  }

  it("reads no rows, even if it is repeated or the destination has not seen the move's phase", () => {
    const { n1, n3, compare, rowsRead } = moving(["n1", "n3"]);
    const peers = ["n1", "n2"];
    const roles = { epoch: 1, primary: "n1", activatedLsn: 0, peers, livePeers: peers };
    n3.tell({ kind: "assign", assignment: { ...roles, clusterVersion: protocolVersion } });
    compare();
    compare();
    assert.deepEqual([n1.verified, rowsRead()], [{ lsn: n1.lsn, agree: ["n1", "n3"], differ: [] }, [0, 0, 0]]);
  });

  it("drops a repeated request that is still waiting when the move advances", () => {
    const { n1, compare, rowsRead } = moving(["n2", "n3"]);
    compare();
    n1.appendOutcomes.push("held");
    n1.exec(put("a", 2));
    n1.tell({ kind: "verify" });
    const roles = { epoch: 1, primary: "n1", activatedLsn: 0, peers: ["n3"], livePeers: ["n3"] };
    n1.tell({ kind: "assign", assignment: { ...roles, clusterVersion: protocolVersion } });
    n1.release();
    n1.digests();
    assert.deepEqual(rowsRead(), [0, 0, 0]);
  });

  it("rebuilds a wrong maintained digest, and replaces no replica for it", () => {
    const { n1, compare, rowsRead } = moving(["n1", "n3"]);
    const [row = assert.fail()] = n1.store.range(allRows.from, allRows.to, false);
    n1.store.digests.write(row.key, Uint8Array.of(1), () => row.value);
    compare();
    assert.deepEqual([n1.verified, bucketFaults(n1.store).length], [undefined, 1]);
    compare();
    finishScans(n1);
    assert.deepEqual(n1.verified, { lsn: n1.lsn, agree: ["n1", "n2", "n3"], differ: [] });
    assert.deepEqual([n1.incidents, bucketFaults(n1.store), rowsRead()], [[], [], [3, 3, 3]]);
    assert.ok(n1.logged.includes("digestsWrong"));
  });
});
