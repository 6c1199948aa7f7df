import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdir, mkdtemp, readdir, rm } from "node:fs/promises";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { withWorkers } from "../../../cluster/bulk/files/workers.js";

describe("the temporary folders of bulk commands", () => {
  const { TMPDIR } = process.env;
  const nameOf = (pid: number): string => `foreshard-files-${encodeURIComponent(hostname())}@${pid}-abcdef`;
  let scratch: string;

  beforeEach(async () => {
    scratch = await mkdtemp(join(tmpdir(), "foreshard-test-"));
    process.env.TMPDIR = scratch;
  });
  afterEach(async () => {
    if (TMPDIR === undefined) delete process.env.TMPDIR;
    else process.env.TMPDIR = TMPDIR;
    await rm(scratch, { recursive: true });
  });

  for (const needsFolder of [true, false])
    it(`are removed after a kill by a command that needs ${needsFolder ? "one" : "none"}, unless in use`, async () => {
      const [killed, running] = [nameOf(spawnSync("true").pid), nameOf(process.ppid)];
      for (const name of [killed, running]) await mkdir(join(scratch, name, "part-1"), { recursive: true });
      await withWorkers(undefined, async (workers) => needsFolder && workers.newFolder());
      assert.deepEqual(await readdir(scratch), [running]);
    });
});
