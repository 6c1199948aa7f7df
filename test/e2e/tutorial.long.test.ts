import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { copyFile, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { until } from "../../cluster/nats-server/until.js";
import { hangMs } from "../hang.js";
import { pageText, root } from "../project/docs/pages.js";

const built = fileURLToPath(new URL("../../", import.meta.url));
/** The launch alone takes 80 s. */
const blockTimeoutMs = 140_000;

interface Block {
  /** The heading of the enclosing section. */
  readonly under: string;
  readonly language: string;
  readonly text: string;
}

function blocksOf(markdown: string): Block[] {
  const blocks: Block[] = [];
  let under = "";
  for (const [, heading, language, text] of markdown.matchAll(/^## (.*)$|^```(\w+)\n([\s\S]*?)^```$/gm)) {
    if (heading !== undefined) under = heading;
    if (language !== undefined && text !== undefined) blocks.push({ under, language, text });
  }
  return blocks;
}

/** Runs the commands of the tutorial and the README verbatim, in a folder that resembles a clone after `npm ci`. */
describe("tutorial", () => {
  const tutorial = blocksOf(pageText("docs/start/tutorial.md"));
  const readme = blocksOf(pageText("README.md"));
  let folder: string;
  let cluster: ChildProcess;
  let load: ChildProcess | undefined;
  let words = "";

  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-tutorial-"));
    await copyFile(join(root, "package.json"), join(folder, "package.json"));
    await symlink(join(root, "node_modules"), join(folder, "node_modules"));
    await symlink(built, join(folder, "dist"));
    const start = tutorial.find(({ text }) => text.startsWith("npm start -- "));
    assert.ok(start !== undefined, "the tutorial says how to start");
    const args = start.text.trim().split(" ").slice(3);
    cluster = spawn(process.execPath, ["dist/scripts/start.js", ...args], { cwd: folder, stdio: "pipe" });
    cluster.stdout?.on("data", (text) => (words += text));
    cluster.stderr?.on("data", (text) => (words += text));
    const ready = () => existsSync(join(folder, "ready.json")) || cluster.exitCode !== null;
    assert.ok(await until(ready, hangMs), words);
    assert.equal(cluster.exitCode, null, words);
    for (const { text } of tutorial.filter(({ language }) => language === "js")) {
      const name = /^\/\/ (\S+\.mjs)\n/.exec(text)?.[1];
      assert.ok(name !== undefined, "a program of the tutorial begins with its file's name");
      await writeFile(join(folder, name), text);
    }
  });
  after(async () => {
    for (const child of [load, cluster]) {
      if (child === undefined || child.exitCode !== null) continue;
      const ended = once(child, "exit");
      child.kill("SIGTERM");
      await ended;
    }
    await rm(folder, { recursive: true, force: true, maxRetries: 5, retryDelay: 100 });
  });

  /** Runs the shell blocks under a heading in order, and returns their outputs. */
  async function follow(blocks: readonly Block[], heading: string): Promise<string[]> {
    const said: string[] = [];
    for (const { text } of blocks.filter(({ under, language }) => under === heading && language === "bash")) {
      const env = { ...process.env, FORESHARD_URL: "", npm_config_update_notifier: "false" };
      const { stdout } = await promisify(execFile)("bash", ["-e", "-c", text], {
        cwd: folder,
        env,
        timeout: blockTimeoutMs,
      });
      said.push(stdout);
    }
    assert.ok(said.length > 0, `there are commands under ${heading}`);
    return said;
  }

  /** The expected output under a heading, with a wildcard for row versions. */
  function promised(blocks: readonly Block[], heading: string, index = 0): RegExp {
    const shown = blocks.filter(({ under, language }) => under === heading && language === "text")[index];
    assert.ok(shown !== undefined, `${heading} shows what is printed`);
    const literal = shown.text.trim().replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
    return new RegExp(literal.replace(/(?<=^version |\t)\d+/gm, "\\d+"));
  }

  it("creates a table and queries it in three ways", async () => {
    const [line = "", raw = "", library = ""] = await follow(tutorial, "Query");
    assert.match(line, promised(tutorial, "Query"));
    assert.match(raw, /^\{ version: \d+ \}\n/);
    assert.match(raw, /key: 'grace',\s+version: \d+,\s+doc: \{ name: 'Grace', born: 1906 \}/);
    assert.match(library, promised(tutorial, "Query", 1));
  });

  it("finds the rows of a transaction by an indexed field", async () => {
    const [said = ""] = await follow(tutorial, "Use an index and a transaction");
    assert.match(said, /by-team.* people is built/);
    assert.deepEqual(said.match(/^\w+(?=\t.*"team":"blue")/gm)?.sort(), ["alan", "grace"]);
  });

  it("loads a CSV", async () => {
    const [said = ""] = await follow(tutorial, "Load a CSV file");
    assert.match(said, /4 rows/);
    assert.match(said, /^oslo +2 +1 *$/m);
    assert.match(said, /^rome +2 +10\.5 *$/m);
    assert.match(said, /^\["oslo","2026-03-01T00:00:00\.000Z"\]\t\d+\t\{.*"value":1\.5\}$/m);
  });

  it("moves a fragment", async () => {
    assert.ok(tutorial.some(({ text }) => text === "node load.mjs\n"));
    load = spawn(process.execPath, ["load.mjs"], { cwd: folder, stdio: "ignore" });
    const scan = ["dist/scripts/foreshard.js", "scan", "people"];
    const isWriting = () =>
      promisify(execFile)(process.execPath, scan, { cwd: folder }).then(({ stdout }) => stdout.includes("guest-"));
    assert.ok(await until(isWriting, hangMs), "the load program writes");
    const [said = ""] = await follow(tutorial, "Move a fragment");
    assert.match(said, promised(tutorial, "Move a fragment"));
    assert.match(said, /^why: to see a move$/m);
    assert.match(said, /from n1 to n4 by log-shipping/);
    assert.equal(load?.exitCode, null, "no write of the load program has failed");
  });

  it("spreads a tenant before its announced launch, which then fails no request", async function () {
    this.timeout(2 * blockTimeoutMs);
    const [loaded = "", said = ""] = await follow(tutorial, "Announce a launch");
    assert.match(loaded, /2,?000 rows/);
    assert.match(said, /^tenant:acme on shop: 450 more requests\/s from /m);
    assert.match(said, promised(tutorial, "Announce a launch"));
    assert.ok(new Set(said.match(/(?<=^\d+ +shop +\S+ +)n\d/gm)).size >= 3, said);
  });

  it("survives the kill of a node", async () => {
    const [said = ""] = await follow(tutorial, "Kill a node");
    assert.match(said, /^ada\t\d+\t\{"name":"Ada","born":1815\}$/m);
    assert.match(said, /^version \d+$/m);
    assert.match(said, /^n1 +\w+ /m);
    assert.match(words, /n1 died/);
  });

  it("the README's commands work without the tutorial", async () => {
    const start = readme.filter(({ under }) => under === "Run it").map(({ text }) => text.trim());
    assert.equal(start[0], "npm ci && npm start");
    assert.ok(start.includes("npm ci && npm test"), "how to test");
    const [said = ""] = await follow(readme, "Run it");
    assert.match(said, promised(readme, "Run it"));
  });
});
