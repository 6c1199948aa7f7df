import assert from "node:assert/strict";
import { fieldsOf } from "../../../src/kernel/fields.js";
import { SmallCluster } from "./small-cluster.js";

describe("heartbeats of an idle node", () => {
  let cluster: SmallCluster;
  let sent: Readonly<Record<string, unknown>>[];
  const renewals = (): number => sent.filter(({ kind }) => kind === "renewal").length;

  function start(holdVersion: boolean): void {
    cluster = new SmallCluster({ holdVersion });
    cluster.createTable("t", []);
    cluster.put("t", "a", 1);
    cluster.pass(5000);
    sent = [];
    cluster.onEffect = (host, effect) => {
      if (host === "n1" && effect.kind === "ask" && effect.subject.includes(".heartbeat"))
        sent.push(fieldsOf(effect.body));
    };
    cluster.pass(10_000);
  }
  afterEach(() => cluster.close());

  it("are mostly renewals, which keep its lease", () => {
    start(false);
    assert.ok(renewals() >= 0.75 * sent.length && sent.length - renewals() >= 4, `${renewals()} of ${sent.length}`);
    assert.deepEqual(cluster.get("t", "a"), { n: 1 });
    assert.deepEqual(cluster.incidents(), []);
  });

  it("report a change without delay", () => {
    start(false);
    cluster.until("a full heartbeat", () => sent.at(-1)?.kind === "heartbeat");
    sent = [];
    cluster.space.set("n1", "full");
    cluster.until("the next one", () => sent.length > 0);
    assert.equal(sent[0]?.diskFull, true);
  });

  it("are complete while the leader may be of release 0.2", () => {
    start(true);
    assert.ok(sent.length > 0);
    assert.equal(renewals(), 0);
  });
});
