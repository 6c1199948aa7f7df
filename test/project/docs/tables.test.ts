// The manual's reference tables must match the code exactly.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { commandGroups } from "../../../scripts/cli/help.js";
import { policyLines } from "../../../scripts/cli/policy-fields.js";
import { program } from "../../../scripts/cli/program.js";
import { optionsPage } from "../../../scripts/schemas/options.js";
import { defaultPolicy, fixedNodes, policySchema, splitThresholds } from "../../../src/base/config/policy.js";
import { currentPolicyName } from "../../../src/base/config/renamed-fields.js";
import { defaultOverloadBudget, reactiveTarget } from "../../../src/prediction/scaling/settings.js";
import { codeIn, pageText, root, rowsIn } from "./pages.js";

const full = await program();

function firstCodes(page: string): string[] {
  return rowsIn(pageText(page)).map(([cell]) => codeIn(cell)[0] ?? "");
}

function textOf(folder: string, ending: string): string {
  const names = readdirSync(join(root, folder), { recursive: true, encoding: "utf8" });
  const files = names.filter((name) => name.endsWith(ending));
  return files.map((name) => readFileSync(join(root, folder, name), "utf8")).join("\n");
}

describe("reference table", () => {
  it("of start options", async () => {
    const start = join(root, "dist", "scripts", "start.js");
    const { stdout } = await promisify(execFile)(process.execPath, [start, "--help"]);
    const options = [...stdout.matchAll(/^ {2}(?:-\w, )?(--[a-z-]+)/gm)].map(([, name = ""]) => name);
    const own = options.filter((name) => name !== "--help" && name !== "--version");
    assert.ok(own.length > 30, "options to judge");
    const listed = firstCodes("docs/reference/options.md").filter((name) => name.startsWith("--"));
    assert.deepEqual([...listed, "--config"].sort(), own.sort());
    assert.equal(pageText("docs/reference/options.md"), optionsPage(), "run `npm run docs:schemas`");
  });

  it("of commands, in the groups of `foreshard --help`", () => {
    const part = pageText("docs/reference/commands.md").split("\n## Commands\n")[1]?.split("\n## ")[0] ?? "";
    const rows = part.split("\n").filter((line) => /^\| [a-z]/.test(line));
    assert.deepEqual(
      rows.slice(1).map((line) => codeIn(line)),
      Object.values(commandGroups),
    );
    const known = full.commands.map((command) => command.name());
    assert.deepEqual(Object.values(commandGroups).flat().sort(), [...known, "help"].sort());
  });

  it("of planner settings, with their defaults", () => {
    const { split, join: joined } = splitThresholds(defaultPolicy());
    const optional = new Map<string, unknown>([
      ["splitShare", split],
      ["joinShare", joined / split],
      ...policyLines(fixedNodes(), "scaling."),
      ["scaling.targetShare", reactiveTarget],
      ["scaling.overloadBudget", defaultOverloadBudget],
    ]);
    const known = new Map([...optional, ...policyLines(defaultPolicy())]);
    const groups = new Set([...known.keys()].map((name) => name.split(".")[0]));
    assert.deepEqual(
      [...groups].sort(),
      Object.keys(policySchema().shape).map(currentPolicyName).sort(),
      "a setting without a default",
    );
    const rows = rowsIn(pageText("docs/reference/planner-settings.md"));
    const listed = rows.map(([name, value]) => [codeIn(name)[0] ?? "", value] as const);
    const expected = [...known].map(([name, value]) => [name, String(value)] as const);
    assert.deepEqual(new Map(listed), new Map(expected));
    assert.equal(listed.length, expected.length);
  });

  it("of metrics", () => {
    const names = new Set(textOf("dist/cluster", ".js").match(/(?<=")foreshard_[a-z0-9_]+(?=")/g));
    assert.ok(names.size > 50, "metrics to judge");
    const listed = firstCodes("docs/reference/metrics.md").map((name) => name.replace(/\{.*/, ""));
    assert.deepEqual(listed.sort(), [...names].sort());
  });

  it("of constants", () => {
    const code = ["src", "actors", "cluster"].map((folder) => textOf(folder, ".ts")).join("\n");
    const part = pageText("docs/internals/architecture.md").split("\n## Constants\n")[1] ?? "";
    const quoted = part.split("\n").flatMap((line) => (line.startsWith("| ") ? codeIn(line) : []));
    assert.ok(quoted.length > 10, "constants to judge");
    for (const words of quoted) assert.ok(code.includes(words), `${words} stands nowhere in the code`);
  });
});
