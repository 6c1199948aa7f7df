// Installing the package ignores the lock file, so package.json must pin each dependency whose internals are used.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../../", import.meta.url));
const read = (...path: string[]): string => readFileSync(join(root, ...path), "utf8");

/** Uses that an import does not reveal. */
const hiddenUses = {
  lmdb: "the header of its file is decoded",
  msgpackr: "its entry point without the addon must export the decoder, and share the addon with the main one",
  "@harperfast/rocksdb-js": "its test for cached keys is called",
  "@prometheus-io/client": "a method of its histogram is replaced",
  uplot: "files beside its entry point are served",
  "ical.js": "the raw values of its parser are read",
};

/** The packages of which a file is imported that they do not declare in `exports`. */
function reachedInto(dependencies: readonly string[]): ReadonlySet<string> {
  const sources = ["src", "actors", "cluster", "scripts"].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true, encoding: "utf8" })
      .filter((file) => file.endsWith(".ts"))
      .map((file) => read(folder, file)),
  );
  const imports = sources.flatMap((text) => [
    ...text.matchAll(/(?:from |import\()"((?:@[\w-]+\/)?\w[\w.-]*)(\/[^"]+)?"/g),
  ]);
  return new Set(
    imports.flatMap(([, name = "", path]) =>
      path !== undefined &&
      dependencies.includes(name) &&
      JSON.parse(read("node_modules", name, "package.json")).exports?.[`.${path}`] === undefined
        ? [name]
        : [],
    ),
  );
}

describe("a dependency whose internals are used", () => {
  it("is pinned to the version that is tested", () => {
    const { dependencies } = JSON.parse(read("package.json"));
    const { packages } = JSON.parse(read("package-lock.json"));
    const imported = reachedInto(Object.keys(dependencies));
    assert.ok(imported.has("nats") && imported.has("@nats-io/nkeys"), "the known imports are found");
    const reasons = { ...Object.fromEntries([...imported].map((name) => [name, "a file is imported"])), ...hiddenUses };
    for (const [name, reason] of Object.entries(reasons))
      assert.equal(dependencies[name], packages[`node_modules/${name}`].version, `pin ${name}, because ${reason}`);
  });
});
