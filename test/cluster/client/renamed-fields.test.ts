import assert from "node:assert/strict";
import { Admin, Cluster, type MoveWish } from "../../../cluster/client/index.js";
import { decodePolicy } from "../../../src/base/config/policy.js";

describe("renamed public fields", () => {
  it("send the same request under both names", async () => {
    const bodies: unknown[] = [];
    const admin = new Admin(async (_subject, body) => ({ move: bodies.push(body) }));
    const move: MoveWish = { table: "t", fragment: 0, to: "n2" };
    await admin.move({ ...move, role: true, why: "test" });
    await admin.move({ ...move, makePrimary: true, reason: "test" });
    assert.deepEqual(bodies[1], bodies[0]);
  });

  it("are readable in results under both names, without changing the JSON", async () => {
    const hot = await new Cluster(async () => ({ silent: ["n1"] })).hot();
    assert.deepEqual([hot.unresponsiveNodes, JSON.stringify(hot)], [["n1"], '{"silent":["n1"]}']);
  });

  it("set the same policy under both names", () => {
    const policy = decodePolicy({ maxReplicas: 4, scaling: { minNodes: 2, maxNodes: 6 } });
    assert.ok(policy.ok);
    assert.deepEqual(policy, decodePolicy({ mostReplicas: 4, scaling: { leastNodes: 2, mostNodes: 6 } }));
  });
});
