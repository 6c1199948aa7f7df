import { deepStrictEqual, match, ok, strictEqual } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtemp, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Command } from "commander";
import { examples } from "../../../scripts/cli/examples.js";
import { commandGroups } from "../../../scripts/cli/help.js";
import { program } from "../../../scripts/cli/program.js";

const full = await program();

const foreshard = new URL("../../../scripts/foreshard.js", import.meta.url).pathname;

function leaves(command: Command, path = ""): { readonly path: string; readonly command: Command }[] {
  return command.commands.flatMap((one) => {
    const own = path === "" ? one.name() : `${path} ${one.name()}`;
    const inner = leaves(one, own);
    return one.commands.length > 0 ? inner : [{ path: own, command: one }];
  });
}

function helpOf(command: Command): string {
  let text = "";
  command.configureOutput({ writeOut: (part) => (text += part) });
  command.outputHelp();
  return text;
}

describe("the command line", () => {
  const all = leaves(full);

  it("has examples for every command, and none for unknown commands", () => {
    ok(all.length >= 30);
    for (const { path, command } of all) match(helpOf(command), /Examples?:\s+(\$ |\S)/, path);
    const paths = new Set([
      ...all.map(({ path }) => path),
      "expect",
      "table",
      "tenant",
      "profile",
      "move",
      "policy",
      "upgrade",
    ]);
    deepStrictEqual(
      Object.keys(examples).filter((path) => !paths.has(path)),
      [],
    );
  });

  it("shows every command under a heading, own options first, and how to connect last", () => {
    const text = helpOf(full);
    const named = Object.values(commandGroups).flat();
    const commands = full.commands.map((command) => command.name());
    deepStrictEqual([...named].sort(), [...commands, "help"].sort());
    const headings = [...text.matchAll(/^([A-Z].*):$/gm)].map(([, heading]) => heading);
    deepStrictEqual(headings.slice(0, 3), ["Options", "Commands", "Tables and their rows"]);
    strictEqual(headings.filter((heading) => heading === "Commands").length, 1);
    const scan = full.commands.find((command) => command.name() === "scan") ?? full;
    match(helpOf(scan), /Options:\n {2}--level [\s\S]*--json[\s\S]*--help[\s\S]*\n\nConnection:\n {2}--url/);
  });

  it("loads the requested command wherever its name appears", async () => {
    for (const command of full.commands) {
      const alone = await program(["--url", "table", "--json", command.name(), "get"]);
      const found = alone.commands.find((one) => one.name() === command.name());
      strictEqual(found?.helpInformation(), command.helpInformation(), command.name());
    }
    strictEqual((await program(["get", "users", "ada"])).commands.length < full.commands.length, true);
    strictEqual((await program(["gett", "users"])).commands.length, full.commands.length);
  });

  it("supports --json in every command", () => {
    for (const { path, command } of all)
      ok(
        command.options.some(({ long }) => long === "--json"),
        path,
      );
  });

  it("accepts global options in any position", async () => {
    const seen: string[] = [];
    for (const words of [
      ["completion", "bash", "--json"],
      ["--json", "completion", "bash"],
    ]) {
      const said = spawnSync(process.execPath, [foreshard, ...words], { encoding: "utf8" });
      seen.push(typeof JSON.parse(said.stdout));
    }
    deepStrictEqual(seen, ["object", "object"]);
    const folder = await mkdtemp(join(tmpdir(), "foreshard-help-"));
    try {
      const tls = ["--tls-cert", "/c.pem", "--tls-key", "/k.pem", "--tls-ca", "/a.pem"];
      const words = [
        "machines",
        "--servers",
        "a=10.0.0.1,b=10.0.0.2,c=10.0.0.3",
        "--out",
        join(folder, "out"),
        ...tls,
        "--json",
      ];
      const said = spawnSync(process.execPath, [foreshard, ...words], { encoding: "utf8" });
      const { machines } = JSON.parse(said.stdout);
      match(await readFile(join(machines[0].folder, "nats.conf"), "utf8"), /\/c\.pem/);
    } finally {
      await rm(folder, { recursive: true });
    }
  });
});
