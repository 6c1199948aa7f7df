import assert from "node:assert/strict";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import type { DigestTree } from "../../../src/data/fragment/digest.js";
import { allRows } from "../../../src/data/fragment/digest-buckets.js";
import { damagedKeys } from "../../sim/check/damage.js";
import { Outage } from "../leader/recovery/outage.js";

const rows = 30;

describe("the verification of a drain", () => {
  let cluster: Outage;
  afterEach(() => cluster.close());

  /** Drains the primary of a table. `interfere` runs once, when the first destination has been copied. */
  function drain(replicas: number, interfere: (destination: string) => void = () => undefined) {
    cluster = new Outage({ nodes: replicas + 1 });
    cluster.admin("createTable", { name: "t", partitioning: "range", key: { partition: "string" }, replicas });
    for (let n = 0; n < rows; n++) cluster.put("t", `k${n}`, n);
    const { id, primary } = cluster.fragment("t");
    const destination = cluster.world.seatsOf("node").find(({ name }) => !cluster.status(name, id))?.name ?? "";
    const rowsRead: number[] = [];
    cluster.onMessage = (_host, message) => {
      const output: Partial<DigestTree> = fieldsOf(fieldsOf(fieldsOf(message).outcome).output);
      if (output.root !== undefined) rowsRead.push(output.rowsRead ?? Number.NaN);
      return message;
    };
    cluster.onEffect = () => {
      if (cluster.status(destination, id)?.state !== "following") return;
      cluster.onEffect = () => undefined;
      interfere(destination);
    };
    cluster.admin("drain", { node: primary });
    const outcomes = (): string[] =>
      cluster.viewOn(primary).pastMoves.flatMap((move) => (move.strategy === "leader-only" ? [] : move.outcome));
    for (let seconds = 0; seconds < 50 && !outcomes().includes("done"); seconds++) cluster.pass(1000);
    assert.equal([...cluster.disk(destination).bare.range(allRows.from, allRows.to, false)].length, rows);
    assert.deepEqual(damagedKeys(cluster.disk(destination)), []);
    assert.deepEqual(cluster.world.thrown, []);
    return { outcomes: outcomes(), rowsRead };
  }

  it("reads no rows", () => {
    const { outcomes, rowsRead } = drain(3);
    assert.deepEqual([outcomes, new Set(rowsRead)], [["done"], new Set([0])]);
  });

  for (const replicas of [1, 3])
    it(`has a destination that lacks a row copied again (replicas: ${replicas})`, () => {
      const { outcomes } = drain(replicas, (node) => {
        const [{ key } = assert.fail()] = cluster.disk(node).range(allRows.from, allRows.to, false);
        cluster.disk(node).commit([{ key, value: undefined }], [], undefined);
      });
      assert.deepEqual(outcomes, ["failed", "done"]);
    });

  it("finds damage on the disk of a destination that will be the only replica", () => {
    const { outcomes } = drain(1, (node) => {
      cluster.disk(node).flush();
      assert.ok(cluster.disk(node).flipBit(0.5, 3) !== undefined);
    });
    assert.deepEqual(outcomes, ["failed", "done"]);
  });
});
