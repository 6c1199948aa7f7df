import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { program } from "../../../scripts/cli/program.js";
import { anchorsOf, codeIn, linksIn, pagePaths, pageText, root, rowsUnder } from "./pages.js";

const full = await program();

/** Everything that the manual refers to must exist. */
describe("manual", () => {
  const pages = pagePaths();

  it("has no broken links", () => {
    const links = pages.flatMap((page) => linksIn(page).map((link) => ({ page, ...link })));
    assert.ok(links.length > 60, "links to judge");
    const anchors = new Map(pages.map((page) => [page, anchorsOf(page)]));
    for (const { page, file, anchor } of links) {
      assert.ok(existsSync(join(root, file)), `${page} names ${file}`);
      if (anchor !== undefined) assert.ok(anchors.get(file)?.has(anchor), `${page}: ${file} has no heading ${anchor}`);
    }
  });

  it("names only commands, options and scripts that exist", () => {
    const lines = pages.flatMap((page) => [
      ...pageText(page).matchAll(/(?<!["/])foreshard ([a-z][a-z-]*)((?: [^`\n]*)?)/g),
    ]);
    assert.ok(lines.length > 80, "commands to judge");
    const commands = full.commands;
    for (const [line, name = "", rest = ""] of lines) {
      const found = commands.find((command) => command.name() === name);
      assert.ok(found !== undefined, line);
      const inner = found.commands.find((command) => command.name() === rest.trim().split(" ")[0]) ?? found;
      for (const [option] of rest.matchAll(/--[a-z-]+/g)) assert.ok(inner.helpInformation().includes(option), line);
    }
    const { scripts } = JSON.parse(pageText("package.json"));
    const named = pages.flatMap((page) => [...pageText(page).matchAll(/npm run ([\w:]+)/g)]);
    assert.ok(named.length > 20, "scripts to judge");
    for (const [line, name = ""] of named) assert.ok(name in scripts, line);
  });

  it("names only benchmarks and checks that exist", async () => {
    const { programs } = await import(join(root, "tools/lab/run-programs.mjs"));
    const named = pages.flatMap((page) => [...pageText(page).matchAll(/npm run (bench|check) -- ([a-z][a-z-]*)/g)]);
    assert.ok(named.length > 10, "too few commands found");
    for (const [line, group = "", name = ""] of named)
      assert.ok(existsSync(join(root, programs[group][name]?.file ?? "missing")), line);
  });

  it("lists every page in the index, and keeps the README short", () => {
    const linked = new Set(linksIn("docs/README.md").map(({ file }) => file));
    const top = pages.filter((page) => /^docs\/[^/]+\/[^/]+$/.test(page));
    assert.ok(top.length > 10, "pages to judge");
    assert.deepEqual(
      top.filter((page) => !linked.has(page)),
      [],
    );
    assert.ok(pageText("README.md").split(/\s+/).length <= 700, "the README has more than 700 words");
  });

  it("names only source files that exist", () => {
    const named = pages.flatMap((page) => [
      ...pageText(page).matchAll(/`((?:src|actors|cluster|scripts|test)\/[\w./-]+)`/g),
    ]);
    assert.ok(named.length > 20, "paths to judge");
    const missing = named
      .map(([, path = ""]) => path)
      .filter((path) => !existsSync(join(root, path)) && !existsSync(join(root, `${path}.ts`)));
    assert.deepEqual(missing, []);
  });

  it("runs its backup services with options that exist", () => {
    const help = full.commands.find((command) => command.name() === "backup")?.helpInformation() ?? "";
    for (const file of ["backup.yaml", "foreshard-backup.service"]) {
      const options: readonly string[] = pageText(`docs/deploy/${file}`).match(/--[a-z-]+/g) ?? [];
      assert.ok(options.includes("--continuous"), file);
      for (const option of options) assert.ok(help.includes(`${option} `), `${file}: ${option}`);
    }
  });

  it("explains every alert", () => {
    const alerts = pageText("docs/observability/alerts.yaml").matchAll(/alert: Foreshard(\w+)/g);
    const names = [...alerts].map(([, name = ""]) => name).sort();
    assert.ok(names.length > 10, "alerts to judge");
    const explained = rowsUnder(pageText("docs/operate/monitoring.md"), "Alerts").flatMap(([cell]) => codeIn(cell));
    assert.deepEqual(explained.sort(), names);
  });

  it("starts its containers with options that exist, on files that `foreshard machines` writes", () => {
    const compose = pageText("docs/deploy/compose.yaml");
    const start = pageText("docs/reference/options.md");
    const options = [...compose.matchAll(/^ +- --([a-z-]+)=/gm)].map(([, name = ""]) => name);
    assert.ok(options.length > 15, "options to judge");
    for (const name of options) assert.ok(start.includes(`| \`--${name}\``), name);
    for (const [, file = ""] of compose.matchAll(/\/etc\/foreshard\/([\w.]+)/g))
      assert.ok(["nats.conf", "creds.json"].includes(file), file);
  });
});
