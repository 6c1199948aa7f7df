// Records four stories in the simulator, and compares them with the text files in this folder.
// With FORESHARD_UPDATE_TRANSCRIPTS=1, the files are rewritten first.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { subjects } from "../../src/base/names/subjects.js";
import { Recorder } from "./recorder.js";

/** Each seed has other clock rates, ids and heartbeat times. All must give the same transcript. */
const seeds = [1, 2, 3];
const table = "accounts";
const nodes = ["n1", "n2", "n3", "n4"];

const stories: Readonly<Record<string, (cluster: Recorder) => void>> = {
  write(cluster) {
    const { primary } = prepare(cluster, []);
    cluster.remark(
      `A write to a fragment with three replicas. Its primary is ${primary}.`,
      "The primary replies once the log has stored the record. It does not wait for the followers.",
    );
    put(cluster, "ann", "first");
    cluster.remark("A retry has the same request id. The primary remembers it, and appends nothing (I5).");
    put(cluster, "ann", "first");
    cluster.remark("A strong read needs no log, because the primary holds a lease (I7).");
    cluster.ask(subjects.query(table, "get"), { key: "ann" }, "get ann");
  },

  failover(cluster) {
    const { primary } = prepare(cluster, []);
    cluster.remark(`A failover of a fragment with three replicas. At first, its primary is ${primary}.`);
    put(cluster, "ann");
    cluster.remark(
      `${primary} crashes, and its lease expires. The leader appoints a successor in the ledger, which all processes follow.`,
      "The successor checks that no live replica is ahead. Its epoch record then fences out the old primary (I3).",
    );
    cluster.crash(primary);
    cluster.remark("The router knows the new primary from the ledger.");
    put(cluster, "ann");
  },

  move(cluster) {
    // A new replica would read a short log instead of copying the rows.
    const { primary, spare } = prepare(cluster, [], 20);
    cluster.remark(
      `An operator moves the primary's replica from ${primary} to ${spare} by log shipping.`,
      "Each step is a ledger record, which all processes follow. Nodes report their progress in heartbeats (not shown).",
      "Digests are compared before and after the handover. Only then is the source removed (I11).",
    );
    cluster.ask(subjects.cluster("move"), { table, fragment: 0, to: spare }, `move fragment 0 to ${spare}`);
    cluster.remark("Writes now go to the new primary.");
    put(cluster, "ann");
  },

  transaction(cluster) {
    prepare(cluster, ["b"]);
    cluster.remark(
      "A transaction across two fragments. The router coordinates it, and has no log of its own.",
      "It is committed once both locks are stored, so the client waits for only one round of appends.",
      "The home keeps the outcome in its lock until the other fragment knows it, and may then forget it.",
    );
    const ops = ["ann", "bob"].map((key) => ({ table, op: "put", key, doc: { money: 50 } }));
    cluster.ask(subjects.cluster("transact"), { ops }, "transact: put ann, put bob");
  },
};

function put(cluster: Recorder, key: string, requestId?: string): void {
  const body = { key, doc: { money: 100 }, ...(requestId && { requestId }) };
  cluster.ask(subjects.query(table, "put"), body, `put ${key}`);
}

/** Creates a table with some rows. Returns the primary of fragment 0, and the node that has no replica of it. */
function prepare(cluster: Recorder, splitAt: readonly string[], rows = 1): { primary: string; spare: string } {
  const definition = { name: table, partitioning: "range", key: { partition: "string" }, replicas: 3, splitAt };
  cluster.ask(subjects.cluster("createTable"), definition);
  for (let row = 0; row < rows; row++) put(cluster, `a${row}`);
  const { fragments } = cluster.ask(subjects.cluster("table"), { name: table });
  const [first] = fragments as readonly { primary: string; replicas: readonly { node: string }[] }[];
  const spare = nodes.find((name) => first?.replicas.every(({ node }) => node !== name));
  assert.ok(first !== undefined && spare !== undefined);
  cluster.begin();
  return { primary: first.primary, spare };
}

describe("the transcript", () => {
  for (const [name, play] of Object.entries(stories))
    it(`of a ${name} is current`, () => {
      const file = new URL(`../../../test/transcript/${name}.txt`, import.meta.url);
      for (const seed of seeds) {
        const cluster = new Recorder(seed, nodes.length);
        play(cluster);
        if (seed === seeds[0] && process.env.FORESHARD_UPDATE_TRANSCRIPTS === "1") writeFileSync(file, cluster.text());
        const hint = `${name}.txt differs with seed ${seed}; see docs/internals/testing.md#transcripts`;
        assert.equal(cluster.text(), readFileSync(file, "utf8"), hint);
      }
    });
});
