import assert from "node:assert/strict";
import { limits } from "../../../src/base/config/limits.js";
import type { Profile } from "../../../src/prediction/forecast/profile.js";
import { Sim } from "./world.js";

const dayMs = 86_400_000;

function started(options: ConstructorParameters<typeof Sim>[0] = {}) {
  const sim = new Sim(options);
  const member = sim.startMember("c1");
  sim.startNode("n1");
  sim.until("a node", () => sim.view().nodes.size === 1);
  const put = (name: string, endsInMs: number, changes: Partial<Profile> = {}): string => {
    const expiresMs = member.wallMs() + endsInMs;
    const times = { schedule: "", atMs: expiresMs - 1000, timeZone: "UTC", durationMs: 1000, expiresMs };
    const profile = { name, group: name, targets: [], rates: { get: 1 }, factor: 0, ...times, ...changes };
    const answer = sim.admin({ kind: "putProfile", profile });
    return "fault" in answer ? answer.fault.message : "stored";
  };
  return { sim, put };
}

describe("stored events", () => {
  it("are removed eight days after their end, unlike expired profiles", () => {
    const { sim, put } = started();
    put("old", -8 * dayMs + 3000);
    put("recent", -7 * dayMs);
    put("nightly", -9 * dayMs, { atMs: undefined, schedule: "0 2 * * *" });
    assert.equal(sim.view().profiles.size, 3);
    sim.pass(20_000);
    assert.deepEqual([...sim.view().profiles.keys()].sort(), ["nightly", "recent"]);
  });

  it("make room for new ones once they have ended", () => {
    const { sim, put } = started();
    for (let at = 0; at < limits.profiles; at++) put(`e${at}`, at === 7 ? -1000 : dayMs);
    assert.deepEqual([put("new", dayMs), sim.view().profiles.has("e7")], ["stored", false]);
    assert.match(put("more", dayMs), /256 profiles already/);
  });

  it("need cluster version 5, as does a factor for one group", () => {
    const { put } = started({ holdVersion: true });
    const recurring = { atMs: undefined, schedule: "0 2 * * *" };
    assert.match(put("event", dayMs), /needs cluster version 5/);
    assert.match(put("factor", dayMs, { ...recurring, rates: {}, factor: 2 }), /needs cluster version 5/);
    assert.equal(put("nightly", dayMs, recurring), "stored");
  });
});
