import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { open } from "lmdb";
import { scaleByCommand } from "../../../cluster/scaling/command.js";
import { openProcess } from "../../../cluster/supervisor/processes/process-handle.js";
import { processTreeOf } from "../../../tools/lab/live/processes.js";
import { Bench } from "../nats-server/support.js";

/** A descriptor may be closed during the listing, which makes `ls` fail. */
const filesOf = (pid: number | "self"): string =>
  execFileSync("/bin/sh", ["-c", `ls -l /proc/${pid}/fd 2>&1 || true`], { encoding: "utf8" });

function assertNoStore(files: string): void {
  assert.match(files, / 0 -> /);
  assert.doesNotMatch(files, /data\.mdb/);
}

async function childWith(...words: readonly string[]): Promise<number> {
  const child = (await processTreeOf(process.pid)).find(({ args }) => words.every((word) => args.includes(word)));
  assert.ok(child !== undefined);
  return child.pid;
}

describe("an open store", () => {
  const bench = new Bench();
  before(async () => {
    for (const path of [await bench.folder(), await bench.folder()]) {
      const store = open({ path });
      bench.last(() => store.close());
    }
  });
  after(() => bench.close());

  it("is inherited by an ordinary child process", () => {
    assert.match(filesOf("self"), /data\.mdb/);
  });

  it("is not inherited by a NATS server or its guard", async () => {
    const pid = Number((await bench.engine()).servers()[0]?.pid);
    assertNoStore(filesOf(pid));
    assertNoStore(filesOf(await childWith("foreshard-guard", String(pid))));
  });

  it("is not inherited by a host process", () => {
    const host = openProcess("n1", "unused");
    bench.last(async () => process.kill(host.pid, "SIGKILL"));
    assertNoStore(filesOf(host.pid));
  });

  it("is not inherited by a scale command", async () => {
    const file = join(await bench.folder(), "files");
    const ports = { notice: () => undefined, note: () => undefined, nowMs: () => 0 };
    const figures = { nodes: 2, running: 2, scaled: 1, missing: 1, emptying: [], release: [], why: "load" };
    await scaleByCommand(`ls -l /proc/self/fd >"${file}"`, ports).follow(figures, new AbortController().signal);
    assertNoStore(readFileSync(file, "utf8"));
  });
});
