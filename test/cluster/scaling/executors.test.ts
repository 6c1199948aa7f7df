// Tests starting and stopping nodes locally, by command and by webhook, including failures.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type CommandLimits, scaleByCommand } from "../../../cluster/scaling/command.js";
import { type OwnNodes, scaleOwnNodes } from "../../../cluster/scaling/own-nodes.js";
import { type Figures, figuresIn } from "../../../cluster/scaling/scaler.js";
import { fail, ok } from "../../../src/base/kernel/fault.js";

const calm: Figures = { nodes: 3, running: 3, scaled: 1, missing: 0, emptying: [], release: [], why: "because" };
const going = new AbortController().signal;

describe("the leader's scaling status", () => {
  it("is ignored if incomplete", () => {
    assert.deepEqual(figuresIn({ plans: [{ partition: 0, scaling: { ...calm, text: "3 nodes" } }] }), calm);
    for (const wrong of [undefined, {}, { plans: [{}] }, { plans: [{ scaling: { silence: "new" } }] }])
      assert.equal(figuresIn(wrong), undefined);
  });
});

describe("local nodes", () => {
  function machine(change: Partial<OwnNodes> = {}) {
    const ids = ["n1", "n2", "n3"];
    const did: string[] = [];
    const own: OwnNodes = {
      cores: 8,
      ids: () => ids,
      async start() {
        const id = `n${ids.length + 1}`;
        ids.push(id);
        did.push(`start ${id}`);
        return ok(id);
      },
      leave: async (id) => did.push(`leave ${id}`),
      async startAgain(id) {
        did.push(`again ${id}`);
        return ok(undefined);
      },
      async forget(id) {
        ids.splice(ids.indexOf(id), 1);
        did.push(`forget ${id}`);
      },
      known: async () => ({ nodes: [{ id: "n1" }, { id: "n2" }] }),
      notice: () => undefined,
      note: () => undefined,
      ...change,
    };
    return { scaler: scaleOwnNodes(own, 1), did };
  }

  it("are started up to the target, and stopped only when released", async () => {
    const { scaler, did } = machine();
    await scaler.follow({ ...calm, running: 5 }, going);
    assert.deepEqual(did.splice(0), ["start n4", "start n5"]);
    await scaler.follow({ ...calm, running: 4, release: ["n5", "elsewhere"] }, going);
    assert.deepEqual(did.splice(0), ["leave n5", "forget n5"]);
    await scaler.follow({ ...calm, running: 2 }, going);
    assert.deepEqual(did, [], "no node was released");
  });

  it("start together, but leave a core for requests", async () => {
    async function mostAtOnce(cores: number): Promise<number> {
      let [running, most, starts] = [0, 0, 0];
      const start = async () => {
        most = Math.max(most, ++running);
        await Promise.resolve();
        running--;
        return ok(`n${++starts}`);
      };
      await machine({ start, cores }).scaler.follow({ ...calm, running: 8 }, going);
      assert.equal(starts, 5);
      return most;
    }
    assert.deepEqual(await Promise.all([16, 3, 0.5].map(mostAtOnce)), [5, 2, 1]);
  });

  it("are not started after one has failed to", async () => {
    let starts = 0;
    const start = async () => (++starts === 2 ? fail("UNAVAILABLE", "no memory") : ok("n"));
    await machine({ start, cores: 2 }).scaler.follow({ ...calm, running: 8 }, going);
    assert.equal(starts, 2);
  });

  it("keep their folder and restart if needed again during shutdown", async () => {
    const { scaler, did } = machine({ known: async () => ({ nodes: [{ id: "n3" }] }) });
    await scaler.follow({ ...calm, release: ["n3"] }, going);
    assert.deepEqual(did, ["leave n3", "again n3"]);
  });

  it("are retried with backoff after a failed start", async () => {
    let tries = 0;
    const start = async () => {
      tries++;
      return fail("UNAVAILABLE", "no room");
    };
    const { scaler } = machine({ start });
    for (let look = 0; look < 100; look++) await scaler.follow({ ...calm, running: 5 }, going);
    assert.ok(tries > 3 && tries < 10, `${tries} tries`);
  });
});

describe("a scale command", () => {
  const limits: CommandLimits = { tryMs: 10_000, againMs: 30_000 };
  function asking(command: string, change: Partial<CommandLimits> = {}) {
    const clock = { nowMs: 0 };
    const notices: string[] = [];
    const ports = { notice: (text: string) => notices.push(text), note: () => undefined, nowMs: () => clock.nowMs };
    return { clock, notices, scaler: scaleByCommand(command, ports, { ...limits, ...change }) };
  }
  const more: Figures = { ...calm, nodes: 5, running: 5, scaled: 3, missing: 2 };

  it("receives the target and the released nodes, and is repeated until the target is met", async () => {
    const folder = await mkdtemp(join(tmpdir(), "foreshard-scale-"));
    const file = join(folder, "asked");
    try {
      const { clock, scaler } = asking(
        `echo "$FORESHARD_NODES $FORESHARD_SCALED $FORESHARD_RELEASE $(cat)" >> ${file}`,
      );
      await scaler.follow(calm, going);
      await scaler.follow(more, going);
      await scaler.follow(more, going);
      clock.nowMs = 31_000;
      await scaler.follow(more, going);
      await scaler.follow({ ...more, missing: 0 }, going);
      await scaler.follow({ ...calm, release: ["w1-n1", "w2-n1"] }, going);
      const lines = (await readFile(file, "utf8")).trim().split("\n");
      const json = (nodes: number, scaled: number, release: readonly string[]): string =>
        JSON.stringify({ nodes, scaled, release, why: "because" });
      assert.deepEqual(lines, [
        `5 3  ${json(5, 3, [])}`,
        `5 3  ${json(5, 3, [])}`,
        `3 1 w1-n1 w2-n1 ${json(3, 1, ["w1-n1", "w2-n1"])}`,
      ]);
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  });

  it("is reported once with its output if it fails, and killed if it hangs", async () => {
    const failing = asking("echo out of machines >&2; exit 3");
    await failing.scaler.follow(more, going);
    failing.clock.nowMs = 31_000;
    await failing.scaler.follow(more, going);
    assert.deepEqual(failing.notices, ["the scale command failed with exit code 3: out of machines; retrying"]);
    const hanging = asking("sleep 600", { tryMs: 50 });
    await hanging.scaler.follow(more, going);
    assert.match(hanging.notices[0] ?? "", /did not finish within 0.05 s/);
    const end = new AbortController();
    const ending = asking("sleep 600").scaler.follow(more, end.signal);
    end.abort();
    await ending;
  });

  it("may be a URL", async () => {
    const bodies: unknown[] = [];
    const server = createServer(async (request, response) => {
      let text = "";
      for await (const part of request) text += part;
      bodies.push(JSON.parse(text));
      response.writeHead(bodies.length === 1 ? 204 : 500).end();
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const address = server.address();
    const port = typeof address === "object" ? address?.port : 0;
    const { clock, notices, scaler } = asking(`http://127.0.0.1:${port}/nodes`);
    await scaler.follow(more, going);
    clock.nowMs = 31_000;
    await scaler.follow(more, going);
    server.close();
    server.closeAllConnections();
    clock.nowMs = 62_000;
    await scaler.follow(more, going);
    assert.deepEqual(bodies[0], { nodes: 5, scaled: 3, release: [], why: "because" });
    assert.match(notices[1] ?? "", /answered with status 500; retrying/);
    assert.match(notices[2] ?? "", /could not be reached/);
  });
});
