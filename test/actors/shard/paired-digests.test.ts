import assert from "node:assert/strict";
import { protocolVersion } from "../../../src/config/versions.js";
import type { DigestAnswer } from "../../../src/protocol/peer.js";
import { fragment, put, servingAlone } from "./replica-world.js";

/** Three replicas with `n1` as primary, during a move between the nodes of `pair`. */
function moving(...pair: readonly string[]) {
  const { log, n1, n2, n3 } = servingAlone();
  const all = [n1, n2, n3];
  for (const key of ["a", "b", "c"]) n1.exec(put(key, 1));
  for (const node of all) {
    if (node !== n1) node.tail();
    const peers = all.filter((other) => other !== node).map(({ id }) => id);
    const roles = { epoch: 1, primary: "n1", activatedLsn: 0, peers, livePeers: peers };
    node.tell({
      kind: "assign",
      assignment: { ...roles, clusterVersion: protocolVersion, pair: { move: 1, nodes: pair } },
    });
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
  return { n1, n3, compare };
}

describe("shard: comparing the source and destination of a move", () => {
  for (const pair of [
    ["n1", "n3"],
    ["n2", "n3"],
  ]) {
    it(`only ${pair.join(" and ")} compute digests`, () => {
      const { n1, compare } = moving(...pair);
      assert.deepEqual(compare(), pair);
      assert.deepEqual(n1.verified, { lsn: n1.lsn, agree: pair, differ: [] });
    });

    it(`if ${pair.join(" and ")} differ, the next comparison lets all replicas vote`, () => {
      const { n1, n3, compare } = moving(...pair);
      n3.corrupt("b");
      compare();
      assert.deepEqual([n1.verified, n1.incidents], [undefined, []]);
      compare();
      assert.deepEqual((n1.verified as { agree: string[] }).agree, ["n1", "n2"]);
      assert.deepEqual([n1.incidents, n3.state], [["replicaDiverged noticed"], "copying"]);
    });
  }
});
