import assert from "node:assert/strict";
import { createTable, Sim } from "./world.js";

/** Drains the only replica's node. Its comparisons have no result. */
function verifying() {
  const sim = new Sim();
  sim.startMember("c1");
  const source = sim.startNode("n1");
  sim.pass(3000);
  assert.ok("done" in sim.admin(createTable("users", 1, 1)));
  const destination = sim.startNode("n2");
  const requests: number[] = [];
  source.compare = ({ id }) => void requests.push(id);
  sim.pass(1000);
  assert.ok("done" in sim.admin({ kind: "drainNode", node: "n1", draining: true }));
  sim.until("a comparison is requested", () => requests.length > 0);
  return { sim, source, destination, requests };
}

describe("leader: verification of a drain's moves", () => {
  it("requests no comparison while the destination is down, because all replicas would read their rows", () => {
    const { sim, destination, requests } = verifying();
    destination.mute = true;
    sim.until("n2 is down", () => sim.view().nodes.get("n2")?.state === "down");
    requests.length = 0;
    sim.pass(1500);
    assert.deepEqual([requests, sim.view().moves.size], [[], 1]);
    destination.mute = false;
    sim.until("the comparison is requested again", () => requests.length > 0);
  });

  it("does not repeat the request in its reply to the result", () => {
    const { sim, source, requests } = verifying();
    source.mute = true;
    sim.pass(800);
    source.odd.set(requests[0] ?? 0, { verified: { lsn: 199, agree: ["n1", "n2"], differ: [] } });
    requests.length = 0;
    source.mute = false;
    sim.until("the move has ended", () => sim.view().pastMoves.length === 1);
    assert.deepEqual(requests, []);
  });

  it("keeps the source while the destination lags, although their digests agreed", () => {
    const sim = new Sim();
    sim.startMember("c1");
    for (const node of ["n1", "n2", "n3"]) sim.startNode(node);
    sim.until("all nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 3);
    assert.ok("done" in sim.admin(createTable("users", 1, 2)));
    sim.until("the table serves", () => [...sim.view().fragments.values()].every((f) => f.activatedEpoch === f.epoch));
    const [{ id, primary, replicas } = assert.fail("no fragment")] = sim.view().fragments.values();
    const source = replicas.find(({ node }) => node !== primary)?.node ?? "";
    const destination = [...sim.nodes.values()].find((node) => ![primary, source].includes(node.id)) ?? assert.fail();
    const holdsSource = () =>
      sim
        .view()
        .fragments.get(id)
        ?.replicas.some(({ node }) => node === source) === true;
    const comparer = sim.nodes.get(primary) ?? assert.fail();
    comparer.compare = () => undefined;
    assert.ok("done" in sim.admin({ kind: "drainNode", node: source, draining: true }));
    sim.until("verifying", () => [...sim.view().moves.values()].some(({ phase }) => phase === "verifying"));
    destination.odd.set(id, { state: "behind" });
    sim.pass(1000);
    comparer.odd.set(id, { verified: { lsn: 1e6, agree: ["n1", "n2", "n3"], differ: [] } });
    sim.pass(2000);
    assert.ok(holdsSource());
    destination.odd.delete(id);
    sim.until("the source is removed", () => !holdsSource());
  });

  it("compares digests once, before the handover, and removes the source on that proof", () => {
    const sim = new Sim();
    sim.startMember("c1");
    for (const node of ["n1", "n2"]) sim.startNode(node);
    sim.until("both nodes", () => [...sim.view().nodes.values()].filter(({ state }) => state === "up").length === 2);
    assert.ok("done" in sim.admin(createTable("users", 1, 1)));
    sim.until("the table serves", () => [...sim.view().fragments.values()].every((f) => f.activatedEpoch === f.epoch));
    const [{ primary = "" } = {}] = sim.view().fragments.values();
    assert.ok("done" in sim.admin({ kind: "drainNode", node: primary, draining: true }));
    sim.until("the move has ended", () => sim.view().pastMoves.length === 1);
    const [move] = sim.view().pastMoves;
    const notes = new Map(move?.phases.map(({ phase, note }) => [phase, note]));
    assert.equal(move?.outcome, "done");
    assert.match(notes.get("handingOver") ?? "", /^digests agree at LSN \d+$/);
    assert.equal(notes.get("decommissioning"), notes.get("handingOver"));
  });
});
