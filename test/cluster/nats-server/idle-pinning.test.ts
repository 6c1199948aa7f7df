import assert from "node:assert/strict";
import { IdlePinning, reviewEveryMs } from "../../../cluster/nats-server/idle-pinning.js";

/** Four CPUs, of which number 2 is the least used, and two idle servers. */
class Machine {
  busy = [0.1, 0.08, 0.02, 0.05];
  coresPerServer = 0.01;
  isReadable = true;
  changes = 0;
  readonly servers = new Map([
    [11, ["0-3"]],
    [12, ["0-3"]],
  ]);
  private nowMs = 0;
  private serverTicks = 0;
  private idleTicks = [0, 0, 0, 0];
  private readonly pinning = new IdlePinning(
    {
      pids: () => [...this.servers.keys()],
      read: (path) => (this.isReadable ? this.textOf(path) : ""),
      affinity: {
        listsOf: (pid) => (this.isReadable ? (this.servers.get(pid) ?? []) : []),
        set: async (pid, list) => {
          assert.ok(this.servers.has(pid), "another process may have this id now");
          this.servers.set(pid, [list]);
          this.changes++;
        },
      },
    },
    0,
  );

  /** Returns the servers' CPU lists afterwards. */
  async run(reviews: number): Promise<string[]> {
    const ticks = reviewEveryMs / 10;
    for (let review = 0; review < reviews; review++) {
      this.nowMs += reviewEveryMs;
      this.serverTicks += this.coresPerServer * ticks;
      this.idleTicks = this.busy.map((busy, cpu) => Math.round((this.idleTicks[cpu] ?? 0) + (1 - busy) * ticks));
      await this.pinning.review(this.nowMs);
    }
    return [...this.servers.values()].flat();
  }

  private textOf(path: string): string {
    if (path === "/proc/stat") return this.idleTicks.map((idle, cpu) => `cpu${cpu} 5 0 7 ${idle} 3 0 0 0\n`).join("");
    const half = Math.round(this.serverTicks / 2);
    return `11 (nats (a) b) S 1 11 11 0 -1 0 90 0 0 0 ${half} ${half} 0 0 20 0 8`;
  }
}

const free = ["0-3", "0-3"];

async function pinnedMachine(): Promise<Machine> {
  const machine = new Machine();
  assert.deepEqual(await machine.run(5), free);
  assert.deepEqual(await machine.run(1), ["2", "2"]);
  return machine;
}

describe("pinning of idle NATS servers", () => {
  it("moves them to the least used CPU once", async () => {
    const machine = await pinnedMachine();
    machine.busy = [1, 0, 0.2, 0];
    assert.deepEqual(await machine.run(100), ["2", "2"]);
    assert.equal(machine.changes, 2);
  });

  it("releases them at the first review under load, although other CPUs are idle", async () => {
    const machine = await pinnedMachine();
    machine.coresPerServer = 0.2;
    machine.busy[2] = 0.4;
    assert.deepEqual(await machine.run(1), free);
    await machine.run(100);
    assert.equal(machine.changes, 4);
  });

  it("leaves a CPU that another process takes", async () => {
    const machine = await pinnedMachine();
    machine.busy[2] = 1;
    assert.deepEqual(await machine.run(1), free);
    assert.deepEqual(await machine.run(7), ["3", "3"]);
  });

  it("does nothing while all CPUs are in use", async () => {
    const machine = new Machine();
    machine.busy.fill(0.25);
    await machine.run(100);
    assert.equal(machine.changes, 0);
  });

  it("stays within each server's CPUs, and restores them", async () => {
    const machine = new Machine();
    machine.servers.set(11, ["0-1,3"]).set(12, ["0-2"]);
    assert.deepEqual(await machine.run(6), ["1", "1"]);
    machine.busy.fill(1);
    assert.deepEqual(await machine.run(1), ["0-1,3", "0-2"]);
  });

  it("leaves servers alone that an operator has pinned", async () => {
    for (const lists of [["1"], ["2"], ["0-3", "1"]]) {
      const machine = new Machine();
      machine.servers.set(11, ["1"]).set(12, lists);
      await machine.run(20);
      machine.busy.fill(1);
      await machine.run(20);
      assert.equal(machine.changes, 0);
    }
  });

  it("keeps a list that was set while the server was pinned", async () => {
    const machine = await pinnedMachine();
    machine.servers.set(11, ["0-1"]);
    machine.busy.fill(1);
    assert.deepEqual(await machine.run(3), ["0-1", "0-3"]);
  });

  it("releases a thread that started during the release", async () => {
    const machine = await pinnedMachine();
    machine.busy.fill(1);
    await machine.run(1);
    machine.servers.set(11, ["0-3", "2"]);
    assert.deepEqual(await machine.run(1), free);
  });

  it("starts over after a server restarts", async () => {
    const machine = await pinnedMachine();
    machine.servers.set(13, ["0-3"]).delete(11);
    assert.deepEqual(await machine.run(1), free);
    assert.deepEqual(await machine.run(7), ["2", "2"]);
  });

  it("releases them if /proc cannot be read", async () => {
    const machine = await pinnedMachine();
    machine.isReadable = false;
    assert.deepEqual(await machine.run(1), free);
    assert.deepEqual(await machine.run(20), free);
  });
});
