// Stops a cluster at random points of splits, merges, moves and drains, and loses or rolls back its NATS data.

import assert from "node:assert/strict";
import { type Random, seededRandom } from "../../../../src/base/kernel/random.js";
import { subjects } from "../../../../src/base/names/subjects.js";
import { Outage } from "./outage.js";

const nodes = ["n1", "n2", "n3", "n4"];

/** Does not wait for the reply, which may be a refusal. */
function beginChange(cluster: Outage, random: Random): void {
  const view = cluster.viewOn("n1");
  const table = random.below(2) === 0 ? "single" : "double";
  const order = view.order.get(view.tableIds.get(table) ?? 0) ?? [];
  const at = random.below(order.length);
  const [fragment, to] = [order[at], nodes[random.below(nodes.length)]];
  const changes = [
    ["split", { table, fragment, at: String(1 + random.below(9)) }],
    ["merge", { table, left: order[0], right: order[1] }],
    ["move", { table, fragment, to }],
    ["move", { table, fragment, to, strategy: "copy-on-write" }],
    [view.nodes.get("n4")?.draining === true ? "undrain" : "drain", { node: "n4" }],
  ] as const;
  const [op, body] = changes[random.below(changes.length)] ?? changes[0];
  cluster.world.network.ask("u0", subjects.cluster(op), body, 1000, () => undefined);
}

describe("NATS data that is lost during changes of the layout", () => {
  for (let seed = 1; seed <= 12; seed++)
    it(`costs no row after a clean stop (seed ${seed})`, () => {
      const random = seededRandom(seed);
      const cluster = new Outage({ nodes: nodes.length, logGroups: 4 });
      cluster.fill("single", 10, 1);
      cluster.fill("double", 10, 2);
      for (let round = 0; round < 3; round++) {
        const putBack = cluster.world.log.copy();
        for (let step = 0; step < 6; step++) {
          cluster.pass(random.below(600));
          beginChange(cluster, random);
          for (const table of ["single", "double"]) cluster.fill(table, 2);
        }
        for (let step = 0; step < 3; step++) beginChange(cluster, random);
        cluster.pass(2 ** (random.next() * 8));
        cluster.stop("cleanly");
        if (random.below(2) === 0) putBack();
        else cluster.loseNats();
        cluster.start();
        cluster.assertRecovered();
      }
      cluster.until("all changes end, and all replicas are in service", () => {
        const { moves, splits, merges, fragments } = cluster.viewOn("n1");
        const states = [...fragments.values()].flatMap(({ id, replicas }) =>
          replicas.map(({ node }) => cluster.status(node, id)?.state),
        );
        return (
          moves.size + splits.size + merges.size === 0 &&
          states.every((state) => state === "serving" || state === "following")
        );
      });
      assert.ok(cluster.incidents().includes("c1 ledgerRecovered"));
    });
});
