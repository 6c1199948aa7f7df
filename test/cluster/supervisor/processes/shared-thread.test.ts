import assert from "node:assert/strict";
import { decodeOptions } from "../../../../cluster/supervisor/options.js";
import type { HostHandle, HostStats, OpenHost } from "../../../../cluster/supervisor/processes/handle.js";
import { sharedThreads } from "../../../../cluster/supervisor/processes/shared-thread.js";
import { openHostOf } from "../../../../cluster/supervisor/resource-plan.js";
import { hangMs } from "../../../hang.js";
import { faultOf, unwrap } from "../../nats-server/support.js";

/** `open` counts the hosts that hold resources. A `fault` happens in `stats`, or in the step that it names. */
const hostModule = `data:text/javascript,${encodeURIComponent(`
  import { threadId } from "node:worker_threads";
  const never = new Promise(() => {});
  let resume = () => {};
  export async function startHost({ open, fault }) {
    Atomics.add(open, 0, 1);
    if (fault === "slow start") await new Promise((resolve) => { resume = resolve; });
    let closing, fail;
    const close = () => (closing ??= new Promise(setImmediate).then(() => void Atomics.sub(open, 0, 1)));
    const value = {
      failed: new Promise((resolve) => { fail = resolve; }),
      stop: () => (fault === "hung stop" ? never : close()),
      crash: () => (fault === "hung crash" ? never : close()),
      stats() {
        resume();
        if (fault === "failure") fail("its store is damaged");
        if (fault === "exception") setImmediate(() => { throw new Error("a bug"); });
        if (fault === "endless loop") setImmediate(() => { for (;;); });
        return { threadId };
      },
    };
    return { ok: true, value };
  }
`)}`;

describe("hosts in a shared thread", () => {
  const handles: HostHandle[] = [];
  let open: Int32Array;
  beforeEach(() => {
    open = new Int32Array(new SharedArrayBuffer(4));
  });
  afterEach(() => Promise.all(handles.splice(0).map((handle) => handle.stop(false, hangMs))));

  async function start(openHost: OpenHost, name: string, fault?: string): Promise<HostHandle> {
    const handle = openHost(name, hostModule);
    handles.push(handle);
    unwrap(await handle.start({ open, fault }, hangMs));
    return handle;
  }
  async function threadOf(handle: HostHandle): Promise<HostStats[string]> {
    return unwrap(await handle.stats(hangMs)).threadId;
  }

  const endings: Record<string, (host: HostHandle) => unknown> = {
    kill: (host) => host.kill(),
    stop: (host) => host.stop(true, hangMs),
    "hung stop": (host) => host.stop(true, 1),
    failure: (host) => host.stats(hangMs),
  };
  for (const [fault, end] of Object.entries(endings))
    it(`keep running after the ${fault} of one, which is closed before its end is reported`, async () => {
      const pool = sharedThreads({ maxThreads: 1 });
      const [first, second] = await Promise.all([start(pool, "n1", fault), start(pool, "n2")]);
      end(first);
      await first.ended;
      assert.equal(Atomics.load(open, 0), 1);
      assert.equal(await threadOf(await start(pool, "n1")), await threadOf(second));
    });

  it("close a host that is killed while it starts", async () => {
    const pool = sharedThreads({ maxThreads: 1 });
    const slow = pool("n1", hostModule);
    const first = await start(pool, "n2");
    void slow.start({ open, fault: "slow start" }, hangMs);
    while (Atomics.load(open, 0) < 2) await slow.stats(hangMs);
    slow.kill();
    // Commands are ordered, so the kill has arrived once this host is up.
    await start(pool, "n3");
    await first.stats(hangMs);
    await slow.ended;
    assert.equal(Atomics.load(open, 0), 2);
  });

  const disasters = { exception: /a bug/, "hung crash": /n1 hung/, "endless loop": /n1 hung/ };
  for (const [fault, reason] of Object.entries(disasters))
    it(`all end after the ${fault} of one, and restart in a new thread`, async () => {
      const pool = sharedThreads({ maxThreads: 1, closeTimeoutMs: 1 });
      const [first, second] = await Promise.all([start(pool, "n1", fault), start(pool, "n2")]);
      const before = await threadOf(second);
      // Triggers the fault. The thread's exit can overtake the reply, which uses another port.
      await first.stats(hangMs);
      if (fault !== "exception") first.kill();
      const [, why] = await Promise.all([first.ended, second.ended]);
      assert.match(why, reason);
      if (fault === "exception") assert.equal(Atomics.load(open, 0), 0);
      assert.notEqual(await threadOf(await start(pool, "n2")), before);
    });

  it("are only nodes, spread evenly, and with autoscaling only on request", async () => {
    const layoutOf = async (options: Record<string, unknown>, names: string[]): Promise<number[]> => {
      const openHost = openHostOf(unwrap(decodeOptions(options)));
      const threads = await Promise.all(names.map(async (name) => threadOf(await start(openHost, name))));
      return threads.map((thread) => threads.indexOf(thread));
    };
    assert.deepEqual(await layoutOf({ nodes: 4, nodeThreads: 2 }, ["n1", "n2", "n3", "a-n4", "r1"]), [0, 1, 0, 1, 4]);
    assert.deepEqual(await layoutOf({ nodes: "2..3" }, ["n1", "n2"]), [0, 1]);
    assert.deepEqual(await layoutOf({ nodes: "2..3", nodeThreads: 1 }, ["n1", "n2"]), [0, 0]);
    assert.match(faultOf(decodeOptions({ isolation: "processes", nodeThreads: 1 })).message, /remove one/);
  });
});
