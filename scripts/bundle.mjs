// Bundles each thread, process and command entry point with its imports, which loads several times faster than separate
// modules. The compiled modules are kept, because applications import them and source maps refer to them.

import { createHash } from "node:crypto";
import { mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative, sep } from "node:path";

/** Entry points that Node loads directly. */
const entries = [
  "cluster/supervisor/processes/process-entry.js",
  "cluster/supervisor/processes/shared-thread-entry.js",
  "cluster/supervisor/processes/thread-entry.js",
  "scripts/backtest/jobs.js",
];
/** Programs that are loaded with a code cache (`cluster/platform/compiled-code.ts`). */
const programs = [
  "cluster/bulk/files/link-thread.js",
  "cluster/bulk/files/work-thread.js",
  "cluster/host/host.js",
  "cluster/runtime/files/transfer-thread.js",
  "cluster/runtime/files/verifier-thread.js",
  "cluster/runtime/workers/compute.js",
  "cluster/store/rocksdb/loader-thread.js",
  "cluster/store/rocksdb/writer-thread.js",
  "scripts/cli/main.js",
  "scripts/cli/start-cluster.js",
];

/** Only the CLI is minified: it never prints stack traces, and smaller code loads faster. Servers stay readable. */
const minifiedEntry = "scripts/cli/main.js";

/** Not bundled: native code, and packages that are rarely used, load adjacent files or serve the application. */
const external = [
  "@aws-sdk/client-s3",
  "@harperfast/rocksdb-js",
  "ical.js",
  "lmdb",
  "msgpackr-extract",
  "piscina",
  "uplot",
  "@opentelemetry/sdk-*",
  "@opentelemetry/resources",
  "@opentelemetry/exporter-*",
];

/** Rewrites `import.meta.url` so that bundled modules still find their adjacent files. */
const rewriteModules = (dist) => ({
  name: "rewrite modules",
  setup(build) {
    build.onLoad({ filter: /\.js$/ }, ({ path }) => {
      if (!path.startsWith(dist + sep)) return undefined;
      const text = readFileSync(path, "utf8");
      if (!text.includes("import.meta.url")) return undefined;
      const own = JSON.stringify(`../${relative(dist, path).replaceAll(sep, "/")}`);
      const place = `require("node:url").pathToFileURL(require("node:path").join(__dirname, ${own})).href`;
      return { contents: text.replaceAll("import.meta.url", () => place), resolveDir: dirname(path), loader: "js" };
    });
  },
});

/** Collects the licence texts of the bundled packages. */
function licences(inputs) {
  const packages = new Set();
  for (const input of inputs) {
    const [, folder] = /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(input) ?? [];
    if (folder !== undefined) packages.add(folder);
  }
  return [...packages].sort().map((folder) => {
    const { name, version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
    const file = ["LICENSE", "LICENSE.md", "LICENSE.txt", "LICENCE", "license", "License"].find((one) => {
      try {
        return readFileSync(join(folder, one), "utf8") !== "";
      } catch {
        return false;
      }
    });
    const text = file === undefined ? `License: ${license}` : readFileSync(join(folder, file), "utf8").trim();
    return `${name} ${version}\n\n${text}\n`;
  });
}

export function removeBundle(dist) {
  rmSync(join(dist, "bundle"), { recursive: true, force: true });
}

/** The CommonJS module wrapper, with two globals that Node defines as getters and every request reads many times. */
const head = "(function (exports, require, module, __filename, __dirname, Buffer, performance) {";

/** Prefixes the program with its digest, which is used to validate the code cache. */
function writeProgram(path, text) {
  const digest = createHash("sha256").update(text).digest("hex").slice(0, 16);
  writeFileSync(path, `/*${digest}*/${text}`);
}

export async function bundle(root, dist) {
  const { build } = createRequire(import.meta.url)("esbuild");
  const folder = join(dist, "bundle");
  mkdirSync(folder, { recursive: true });
  const inputs = new Set();
  const make = async (entry, isProgram) => {
    const name = entry.replace(/\.js$/, "").replaceAll("/", "-");
    const file = join(folder, `${name}.${isProgram ? "program" : "cjs"}`);
    const { outputFiles, metafile } = await build({
      absWorkingDir: root,
      entryPoints: [join(dist, entry)],
      outfile: file,
      write: false,
      bundle: true,
      platform: "node",
      format: "cjs",
      target: "node26",
      external,
      sourcemap: "linked",
      sourcesContent: false,
      minify: entry === minifiedEntry,
      legalComments: "none",
      metafile: true,
      logLevel: "warning",
      // Scripts run with a code cache cannot use `import()`.
      ...(isProgram ? { supported: { "dynamic-import": false } } : {}),
      ...(isProgram ? { banner: { js: head }, footer: { js: "})" } } : {}),
      plugins: [rewriteModules(realpathSync(dist))],
    });
    for (const { path, text } of outputFiles)
      if (isProgram && path === file) writeProgram(path, text);
      else writeFileSync(path, text);
    for (const input of Object.keys(metafile.inputs)) inputs.add(input);
  };
  const modules = [bundlePage, bundleClient].map(async (bundleOne) => {
    for (const input of Object.keys((await bundleOne(build, root, dist)).metafile.inputs)) inputs.add(input);
  });
  await Promise.all([
    ...modules,
    ...entries.map((entry) => make(entry, false)),
    ...programs.map((program) => make(program, true)),
  ]);
  writeFileSync(join(folder, "LICENSES.txt"), licences([...inputs]).join("\n---\n\n"));
}

/**
 * The form of `foreshard/client` that an application's bundler reads. The NATS library is CommonJS, and its calls of
 * `require` would fail inside an ES module.
 */
function bundleClient(build, root, dist) {
  return build({
    absWorkingDir: root,
    entryPoints: { client: join(dist, "cluster/client/index.js") },
    outdir: join(dist, "bundle"),
    bundle: true,
    platform: "node",
    format: "esm",
    target: "node26",
    banner: { js: "const require = process.getBuiltinModule;" },
    legalComments: "none",
    metafile: true,
    logLevel: "warning",
  });
}

/** Bundles the page's scripts into one file, because browsers limit concurrent requests. */
export function bundlePage(build, root, dist) {
  return build({
    absWorkingDir: root,
    entryPoints: { "cluster-dashboard-browser-page": join(dist, "cluster/dashboard/browser/page.js") },
    outdir: join(dist, "bundle"),
    bundle: true,
    minify: true,
    platform: "browser",
    format: "esm",
    target: "es2022",
    legalComments: "none",
    metafile: true,
    logLevel: "warning",
  });
}
