import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { createCleanup } from "../../../../tools/lab/live/cleanup.js";
import { Clients } from "../../../../tools/lab/load/processes.js";

const cleanup = new URL("../../../../tools/lab/live/cleanup.js", import.meta.url).href;
/** A program that prints continuously and registers a cleanup action. */
const trial = `
import { runTrial } from "${cleanup}";
await runTrial(async (farewell) => {
  farewell.later(() => process.stderr.write("undone"));
  for (;;) {
    process.stdout.write("so far so good\\n");
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
});`;

/** A program that receives a second SIGTERM while it is cleaning up. */
const signalledTwice = `
import { once } from "node:events";
import { runTrial } from "${cleanup}";
await runTrial((cleanup) => {
  cleanup.later(() => process.stdout.write("undone"));
  cleanup.later(() => {
    const hasHandler = process.listenerCount("SIGTERM") > 0;
    process.kill(process.pid, "SIGTERM");
    return hasHandler && once(process, "SIGTERM");
  });
  process.kill(process.pid, "SIGTERM");
  return new Promise(() => process.stdin.resume());
});`;

const crashes = {
  "an uncaught exception": 'setImmediate(() => { throw new Error("broken") }); await new Promise(() => {});',
  "an unhandled rejection": 'Promise.reject(new Error("broken")); await new Promise(() => {});',
  "a crash during cleanup": 'cleanup.later(() => (Promise.reject(new Error("broken")), new Promise(setImmediate)));',
};

describe("a trial", () => {
  for (const [name, crash] of Object.entries(crashes))
    it(`cleans up and fails after ${name}`, () => {
      const program = `
        import { runTrial } from "${cleanup}";
        await runTrial(async (cleanup) => {
          cleanup.later(() => process.stdout.write("undone"));
          ${crash}
          return true;
        });`;
      const run = spawnSync(process.execPath, ["--input-type=module", "-e", program], { timeout: 20_000 });
      assert.deepEqual([String(run.stdout), run.status], ["undone", 1]);
      assert.match(String(run.stderr), /broken/);
    });

  it("rejects a command to a client process that has exited", async () => {
    // The pool connects only for its first query.
    const address = { kind: "postgres", port: 1, password: "", table: "none" } as const;
    const callers = await Clients.start(createCleanup(), address, { rows: 1, documents: 1 });
    await callers.end();
    await assert.rejects(callers.readBack(), /a client process exited/);
  });

  it("finishes its cleanup although the signal is repeated", async () => {
    const child = spawn(process.execPath, ["--input-type=module", "-e", signalledTwice], { timeout: 20_000 });
    let undone = "";
    child.stdout.on("data", (part: Buffer) => (undone += part.toString()));
    const code = await new Promise((resolve) => child.once("close", resolve));
    assert.deepEqual([undone, code], ["undone", 143]);
  });

  it("cleans up when its output pipe is closed", async () => {
    const child = spawn(process.execPath, ["--input-type=module", "-e", trial], { timeout: 20_000 });
    let undone = "";
    child.stderr.on("data", (part: Buffer) => (undone += part.toString()));
    child.stdout.once("data", () => child.stdout.destroy());
    const code = await new Promise((resolve) => child.once("close", resolve));
    assert.equal(undone, "undone");
    assert.equal(code, 141);
  });
});
