import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ParkedFolders } from "../../../cluster/scaling/parked-folders.js";

const hourMs = 3_600_000;
const nowMs = 1_700_000_000_000;

describe("parked folders", () => {
  let root: string;
  let folder: string;
  const open = (hours: number): ParkedFolders => new ParkedFolders(join(root, "parked"), hours);
  async function create(text: string): Promise<void> {
    await mkdir(folder, { recursive: true });
    await writeFile(join(folder, "data"), text);
  }
  beforeEach(async () => {
    root = await mkdtemp(join(tmpdir(), "foreshard-parked-"));
    folder = join(root, "nodes", "n4");
    await create("parked");
  });
  afterEach(() => rm(root, { recursive: true, force: true }));

  it("return to their node until they expire", async () => {
    const parked = open(2);
    await parked.park(folder, nowMs);
    assert.deepEqual([existsSync(folder), await parked.expire(nowMs + hourMs)], [false, []]);
    assert.ok(await parked.restore(folder));
    assert.equal(await readFile(join(folder, "data"), "utf8"), "parked");
    assert.deepEqual(await parked.expire(nowMs + 3 * hourMs), []);
    await parked.park(folder, nowMs);
    assert.deepEqual([await parked.expire(nowMs + 2 * hourMs), await parked.restore(folder)], [["n4"], false]);
  });

  it("never replace a folder that is in use", async () => {
    await open(2).park(folder, nowMs);
    await create("newer");
    assert.equal(await open(2).restore(folder), false);
    assert.equal(await readFile(join(folder, "data"), "utf8"), "newer");
  });

  it("are not kept without retention", async () => {
    await open(0).park(folder, nowMs);
    assert.deepEqual([existsSync(folder), await open(0).restore(folder)], [false, false]);
  });
});
