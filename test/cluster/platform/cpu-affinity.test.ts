import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { type Affinity, openAffinity } from "../../../cluster/platform/cpu-affinity.js";
import { killProcessTree, processTreeOf } from "../../../scripts/lab/live/processes.js";

describe("CPU affinity", () => {
  let child: ChildProcess;
  let affinity: Affinity;
  let pid: number;
  let all: string;
  let first: string;

  beforeEach(async () => {
    const started = spawn(process.execPath, ["-e", "console.log(); process.stdin.resume()"]);
    child = started;
    await once(started.stdout, "data");
    pid = Number(child.pid);
    affinity = openAffinity();
    all = affinity.listsOf(pid).join();
    first = String(Number.parseInt(all, 10));
  });
  afterEach(() => {
    affinity.close();
    child.kill();
  });

  it("changes and restores all threads of a process", async () => {
    for (const list of [first, all]) {
      await affinity.set(pid, list);
      assert.deepEqual(affinity.listsOf(pid), [list]);
    }
  });

  it("replaces its shell if that is killed", async () => {
    await affinity.set(pid, first);
    const shell = (await processTreeOf(process.pid)).find(({ args }) => args.includes("foreshard-affinity"));
    assert.ok(shell !== undefined);
    await killProcessTree(shell.pid);
    // The first call may still go to the old shell.
    await affinity.set(pid, all);
    await affinity.set(pid, all);
    assert.deepEqual(affinity.listsOf(pid), [all]);
  });

  it("changes nothing without taskset, or after it is closed", async () => {
    affinity.close();
    await affinity.set(pid, first);
    affinity = openAffinity({ PATH: "/no/such/folder" });
    await affinity.set(pid, first);
    assert.deepEqual(affinity.listsOf(pid), [all]);
  });

  it("finds no lists for a process that has exited", async () => {
    child.kill();
    await once(child, "exit");
    assert.deepEqual(affinity.listsOf(pid), []);
  });
});
