import assert from "node:assert/strict";
import { once } from "node:events";
import { setImmediate as turnPassed } from "node:timers/promises";
import { Worker } from "node:worker_threads";
import { closeAddonGate, createAddonGate } from "../../../cluster/platform/addon-gate.js";

const loadsTwice = `
  const { parentPort, workerData: { url, gate, finish } } = require("node:worker_threads");
  process.dlopen = () => {
    parentPort.postMessage("loading");
    Atomics.wait(finish, 0, 0);
  };
  import(url).then(({ loadAddonsThrough }) => {
    loadAddonsThrough(gate);
    process.dlopen();
    process.dlopen();
  });`;

describe("the addon gate", () => {
  it("closes only after the addon that is being loaded, and refuses the next", async () => {
    const [gate, finish] = [createAddonGate(), new Int32Array(new SharedArrayBuffer(4))];
    const url = new URL("../../../cluster/platform/addon-gate.js", import.meta.url).href;
    const worker = new Worker(loadsTwice, { eval: true, workerData: { url, gate, finish } });
    await once(worker, "message");
    const [closed, failed] = [closeAddonGate(gate), once(worker, "error")];
    const first = await Promise.race([closed, turnPassed("waiting")]);
    Atomics.store(finish, 0, 1);
    Atomics.notify(finish, 0);
    await closed;
    assert.equal(first, "waiting");
    assert.match(String(await failed), /being terminated/);
  });
});
