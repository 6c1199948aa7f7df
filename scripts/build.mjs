// Builds `dist` incrementally and removes outputs whose source is gone. Written in plain JavaScript because it runs
// before anything is compiled.
// - A progress message is printed before the build starts.
// - A failed build is retried by the next call.
//
// With `--if-possible`, a missing compiler (an installation without development packages) is reported but is not an
// error.

import { spawn } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { bundle, removeBundle } from "./bundle.mjs";

const root = join(dirname(fileURLToPath(import.meta.url)), "..");
const dist = join(root, "dist");
const folders = ["src", "actors", "cluster", "scripts", "tools/lab", "test"];
const projects = ["tsconfig.json", "cluster/dashboard/browser/tsconfig.json"];
const bundler = "scripts/bundle.mjs";
const commands = ["scripts/foreshard.js", "scripts/start.js"];
const stampFile = join(dist, ".built");
const oldestNode = 26;

/** Paths of all files below a folder, relative to `from`. */
function filesIn(from, folder) {
  try {
    return readdirSync(join(from, folder), { withFileTypes: true, recursive: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name).slice(from.length + 1));
  } catch {
    return [];
  }
}

function compiler() {
  try {
    return join(dirname(createRequire(import.meta.url).resolve("typescript/package.json")), "bin/tsc");
  } catch {
    return undefined;
  }
}

/** A fingerprint of the sources, compiler settings and installed packages. */
function stampOf(sources) {
  const files = [...sources, ...projects, bundler, "node_modules/.package-lock.json"];
  return files.map((file) => `${file} ${timeOf(file)}`).join("\n");
}

function timeOf(file) {
  return statSync(join(root, file), { throwIfNoEntry: false })?.mtimeMs ?? 0;
}

function textOf(file) {
  try {
    return readFileSync(file, "utf8");
  } catch {
    return "";
  }
}

/** Removes stale outputs; otherwise deleted tests would still run. */
function removeOrphans(sources) {
  const known = new Set(sources.map((source) => source.replace(/\.ts$/, "")));
  for (const folder of folders)
    for (const file of filesIn(dist, folder))
      if (!known.has(file.replace(/(\.d\.ts|\.js|\.js\.map)$/, ""))) rmSync(join(dist, file));
}

function compile(tsc, project) {
  const info = join(dist, `${project.replaceAll("/", "-")}.tsbuildinfo`);
  const args = [tsc, "-p", join(root, project), "--incremental", "--tsBuildInfoFile", info];
  return new Promise((resolve) => {
    spawn(process.execPath, args, { cwd: root, stdio: "inherit" }).once("close", resolve);
  });
}

async function build() {
  if (Number.parseInt(process.versions.node, 10) < oldestNode) {
    process.stderr.write(`Node ${oldestNode} or newer is needed; this is ${process.versions.node}.\n`);
    return 1;
  }
  const sources = folders.flatMap((folder) => filesIn(root, folder)).filter((file) => file.endsWith(".ts"));
  const stamp = stampOf(sources);
  if (textOf(stampFile) === stamp) return 0;
  const tsc = compiler();
  if (tsc === undefined) {
    const isOptional = process.argv.includes("--if-possible");
    const why = "the compiler is not installed";
    process.stderr.write(isOptional ? `Not built: ${why}.\n` : `Cannot build: ${why}. Run \`npm ci\` first.\n`);
    return isOptional ? 0 : 1;
  }
  const isFirst = textOf(stampFile) === "";
  process.stderr.write(isFirst ? "Building; the first time takes up to a minute …\n" : "Building what changed …\n");
  const startMs = performance.now();
  mkdirSync(dist, { recursive: true });
  rmSync(stampFile, { force: true });
  removeBundle(dist);
  removeOrphans(sources);
  const codes = await Promise.all(projects.map((project) => compile(tsc, project)));
  if (codes.some((code) => code !== 0)) return 1;
  await bundle(root, dist);
  for (const command of commands) chmodSync(join(dist, command), 0o755);
  writeFileSync(stampFile, stamp);
  process.stderr.write(`Built in ${((performance.now() - startMs) / 1000).toFixed(1)} s.\n`);
  return 0;
}

process.exitCode = await build();
