import assert from "node:assert/strict";
import { findCpuController, quotaFiles, weightFile } from "../../../../scripts/lab/live/cpu-groups.js";
import { coresOf } from "../../../../scripts/lab/live/node-cpu.js";

const unified = "30 23 0:26 / /cg/unified rw shared:4 - cgroup2 cgroup2 rw\n";
const cpuset = "31 23 0:27 / /cg/cpuset rw - cgroup cgroup rw,cpuset\n";
const cpu = "32 23 0:28 /pod /cg/cpu rw - cgroup cgroup rw,cpu,cpuacct\n";

describe("CPU quotas", () => {
  it("finds the process's own group in either hierarchy", () => {
    assert.deepEqual(findCpuController("0::/a/b\n", unified), { version: 2, folder: "/cg/unified/a/b" });
    const hybrid = "3:cpuset:/\n2:cpu,cpuacct:/pod/job\n0::/\n";
    assert.deepEqual(findCpuController(hybrid, unified + cpuset + cpu), { version: 1, folder: "/cg/cpu/job" });
  });

  it("finds nothing if that group is not mounted", () => {
    assert.equal(findCpuController("2:cpu:/other\n", unified + cpu), undefined);
    assert.equal(findCpuController("", ""), undefined);
  });

  it("converts cores to microseconds per period", () => {
    assert.deepEqual(quotaFiles(1, 0.15, 20), { "cpu.cfs_period_us": "20000", "cpu.cfs_quota_us": "3000" });
    assert.deepEqual(quotaFiles(2, 0.15, 100), { "cpu.max": "15000 100000" });
    assert.throws(() => quotaFiles(2, 0.01, 20), /raise --cpu-period/);
  });

  it("converts cores to the weight of a container's request", () => {
    assert.deepEqual(weightFile(1, 0.1), ["cpu.shares", "102"]);
    assert.deepEqual(weightFile(2, 0.001), ["cpu.weight", "1"]);
  });

  it("limits only nodes, and gives added nodes the last quota", () => {
    const quotas = ["n1", "n2", "n12", "r1", "nats-0"].map((name) => coresOf(name, [0.1, 0.2]));
    assert.deepEqual(quotas, [0.1, 0.2, 0.2, undefined, undefined]);
  });
});
