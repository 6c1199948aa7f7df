import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { copyFile, mkdir, readdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { crc32 } from "node:zlib";
import { Bench } from "../nats-server/support.js";

const run = promisify(execFile);
const loader = new URL("../../../cluster/platform/compiled-code.js", import.meta.url).href;
const head = "(function (exports, require, module, __filename, __dirname) {";

describe("code caches", () => {
  const bench = new Bench();
  let folder = "";
  beforeEach(async () => {
    folder = await bench.folder();
  });
  after(() => bench.close());

  async function write(digest: string, answer: string): Promise<string> {
    const program = join(folder, "a.program");
    await writeFile(
      program,
      `/*${digest}*/${head}\nfunction answer() { return ${answer}; }\nexports.answer = answer();\n})`,
    );
    return program;
  }
  async function answerOf(program: string, part = "all", env = process.env): Promise<string> {
    const call = `import { runCompiled } from ${JSON.stringify(loader)};
      import { pathToFileURL } from "node:url";
      console.log(runCompiled(pathToFileURL(${JSON.stringify(program)}), ${JSON.stringify(part)}).answer);`;
    return (await run(process.execPath, ["--input-type=module", "--eval", call], { env })).stdout.trim();
  }
  const kept = async (): Promise<readonly string[]> =>
    (await readdir(folder)).filter((name) => name !== "a.program").sort();

  it("are stored beside the program, one per part, also with concurrent processes", async () => {
    const program = await write("00a1", "41 + 1");
    const answers = await Promise.all(["one", "one", "one", "two"].map((part) => answerOf(program, part)));
    assert.deepEqual(answers, ["42", "42", "42", "42"]);
    const names = await kept();
    assert.deepEqual(
      names.map((name) => /^a\.program\.(one|two)-00a1-\w+\.cache$/.exec(name)?.[1]),
      ["one", "two"],
    );
    assert.equal(await answerOf(program, "one"), "42");
    assert.deepEqual(await kept(), names);
  });

  it("can be switched off", async () => {
    assert.equal(await answerOf(await write("00a1", "42"), "all", { FORESHARD_CODE_CACHE: "off" }), "42");
    assert.deepEqual(await kept(), []);
  });

  it("are not used for a different program of the same length", async () => {
    assert.equal(await answerOf(await write("00a1", "41 + 1")), "42");
    assert.equal(await answerOf(await write("00a2", "41 + 2")), "43");
    assert.equal((await kept()).length, 2);
  });

  it("do not change the meaning of source text that is not ASCII", async () => {
    const program = await write("00a1", '"kır–∞😀".replace(/[ı–😀]/gu, "’")');
    for (const run of ["compiled", "cached"]) assert.equal(await answerOf(program), "k’r’∞’", run);
  });

  it("are not used with source maps", async () => {
    const entryFile = new URL("../../../cluster/platform/entry-file.js", import.meta.url).href;
    const call = `import { programFile } from ${JSON.stringify(entryFile)};
      console.log(programFile("cluster/host/host.js").pathname.split("/").at(-1));`;
    const told = async (...options: readonly string[]): Promise<string> =>
      (await run(process.execPath, [...options, "--input-type=module", "--eval", call])).stdout.trim();
    assert.deepEqual([await told(), await told("--enable-source-maps")], ["cluster-host-host.program", "host.js"]);
  });

  it("are replaced if they are damaged inside, cut short, or rejected by V8", async () => {
    const program = await write("00a1", "41 + 1");
    await answerOf(program);
    const cache = join(folder, (await kept())[0] ?? "");
    const good = await readFile(cache);
    const rejected = Buffer.from(good).fill(0, 0, 4);
    rejected.writeUInt32LE(crc32(rejected.subarray(0, -4)), rejected.length - 4);
    for (const bad of [Buffer.from(good).fill(0, 40, good.length - 16), good.subarray(0, 100), rejected]) {
      await writeFile(cache, bad);
      assert.equal(await answerOf(program), "42");
      assert.notDeepEqual(await readFile(cache), bad);
    }
  });

  it("are skipped if damaged or not writable", async () => {
    const program = await write("00a1", "41 + 1");
    assert.equal(await answerOf(program), "42");
    const [name = ""] = await kept();
    await writeFile(join(folder, name), "no compiled code, and longer than a number");
    assert.equal(await answerOf(program), "42");
    folder = await bench.folder();
    await copyFile(program, join(folder, "a.program"));
    await mkdir(join(folder, name));
    assert.equal(await answerOf(join(folder, "a.program")), "42");
    assert.deepEqual(await kept(), [name]);
  });
});
