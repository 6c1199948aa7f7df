import assert from "node:assert/strict";
import { openCpuGauge } from "../../../cluster/platform/cpu-gauge.js";
import { ThreadAccounts } from "../../../cluster/platform/thread-accounts.js";
import { type AvailableCpu, availableCpu } from "../../../src/prediction/load/resources.js";

describe("the CPU time of a shared thread", () => {
  it("is divided by the time that each host's actors took, whenever the hosts read it", () => {
    const accounts = new ThreadAccounts();
    const [a, b] = [accounts.open(), accounts.open()];
    a.charge(30);
    b.charge(10);
    assert.equal(a.partOf(100), 75);
    b.charge(1);
    assert.deepEqual([b.partOf(150), a.partOf(150)], [75, 75]);
    assert.deepEqual([a.partOf(170), b.partOf(170)], [85, 85]);
    b.close();
    assert.deepEqual([a.partOf(200), a.hosts()], [115, 1]);
  });

  it("is reported as the node's part, beside the total", () => {
    const accounts = new ThreadAccounts();
    const [a, b] = [accounts.open(), accounts.open()];
    let runNs = 1e6;
    const gauge = openCpuGauge((path) => (path.endsWith("schedstat") ? `${runNs} 0 0` : ""), a);
    a.charge(1);
    b.charge(3);
    runNs += 4e6;
    for (const since = process.cpuUsage(); process.cpuUsage(since).user === 0;);
    const { own, sharedThread } = gauge.take();
    assert.ok(own > 0);
    assert.deepEqual(sharedThread, { nodes: 2, used: 4 * own });
  });

  it("gives its nodes one core together, however many the machine has", () => {
    const available = (own: number, used: number): AvailableCpu => {
      const machine = { cores: 16, used: 1.5 * used };
      return availableCpu(
        { own, thread: own, waiting: 0, machine, quota: undefined, sharedThread: { nodes: 4, used } },
        4,
      );
    };
    assert.deepEqual(available(0.1, 0.4), { cores: 0.25, isShared: true, isExhausted: false });
    assert.deepEqual(available(0.25, 1), { cores: 0.25, isShared: true, isExhausted: true });
    assert.deepEqual([available(0.75, 1).cores, available(0, 1).cores, available(0, 0).cores], [0.75, 0.25, 0.25]);
  });
});
