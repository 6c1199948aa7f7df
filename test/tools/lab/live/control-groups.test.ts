import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createCleanup, withCleanup } from "../../../../tools/lab/live/cleanup.js";
import {
  findController,
  memoryFiles,
  parseUsage,
  quotaFiles,
  readLimitFiles,
  weightFiles,
} from "../../../../tools/lab/live/control-groups.js";
import { launchOption } from "../../../../tools/lab/live/node-limits.js";
import { temporaryFolder } from "../../../../tools/lab/live/trial-cluster.js";

const unified = "30 23 0:26 / /cg/unified rw shared:4 - cgroup2 cgroup2 rw\n";
const cpuset = "31 23 0:27 / /cg/cpuset rw - cgroup cgroup rw,cpuset\n";
const cpu = "32 23 0:28 /pod /cg/cpu rw - cgroup cgroup rw,cpu,cpuacct\n";

describe("control groups", () => {
  it("finds the process's own group in either hierarchy", () => {
    assert.deepEqual(findController("cpu", "0::/a/b\n", unified), { version: 2, folder: "/cg/unified/a/b" });
    const hybrid = "3:cpuset:/\n2:cpu,cpuacct:/pod/job\n0::/\n";
    assert.deepEqual(findController("cpu", hybrid, unified + cpuset + cpu), { version: 1, folder: "/cg/cpu/job" });
  });

  it("finds nothing if that group is not mounted", () => {
    assert.equal(findController("cpu", "2:cpu:/other\n", unified + cpu), undefined);
    assert.equal(findController("cpu", "", ""), undefined);
  });

  it("converts cores to microseconds per period", () => {
    assert.deepEqual(quotaFiles(1, 0.15, 20), { "cpu.cfs_period_us": "20000", "cpu.cfs_quota_us": "3000" });
    assert.deepEqual(quotaFiles(2, 0.15, 100), { "cpu.max": "15000 100000" });
    assert.throws(() => quotaFiles(2, 0.01, 20), /raise --cpu-period/);
  });

  it("converts cores to the weight of a container's request", () => {
    assert.deepEqual(weightFiles(1, 0.1), { "cpu.shares": "102" });
    assert.deepEqual(weightFiles(2, 0.001), { "cpu.weight": "1" });
  });

  it("writes memory and disk limits in the units of each version", () => {
    assert.equal(memoryFiles(1, 768)["memory.limit_in_bytes"], "805306368");
    assert.equal(memoryFiles(2, 768)["memory.max"], "805306368");
    assert.deepEqual(Object.values(readLimitFiles(1, "8:0", 3000, 125)), ["8:0 3000", "8:0 125000000"]);
    assert.deepEqual(readLimitFiles(2, "8:0", 3000), { "io.max": "8:0 riops=3000 rbps=max" });
  });

  it("reads the counters of one disk in either version", () => {
    const versions: Record<string, string>[] = [
      {
        "blkio.throttle.io_serviced": "18:0 Read 9\n8:0 Read 2\n8:0 Write 5\n",
        "blkio.throttle.io_service_bytes": "8:0 Read 8192\n",
        "memory.oom_control": "oom_kill_disable 0\nunder_oom 0\noom_kill 1\n",
      },
      {
        "io.stat": "18:0 rbytes=1 rios=9\n8:0 rbytes=8192 wbytes=7 rios=2 wios=5\n",
        "memory.events": "oom 3\noom_kill 1\n",
      },
    ];
    for (const files of versions)
      assert.deepEqual(
        parseUsage("8:0", (file) => files[file] ?? ""),
        { reads: 2, readBytes: 8192, oomKills: 1 },
      );
  });

  it("starts only the named child in its group", () =>
    withCleanup(createCleanup(), async (cleanup) => {
      const folder = await temporaryFolder(cleanup);
      const program = join(folder, "parent.cjs");
      const source = `const start = (name) => require("child_process").fork(__filename, [name]);
        if (!process.argv[2]) process.stdout.write(start("n1").on("exit", () => start("n10")).pid + "\\n");`;
      writeFileSync(program, source);
      const env = { NODE_OPTIONS: await launchOption(folder, new Map([["n1", [folder]]])) };
      const pid = execFileSync(process.execPath, [program], { env, encoding: "utf8" });
      assert.equal(readFileSync(join(folder, "cgroup.procs"), "utf8"), pid);
    }));
});
