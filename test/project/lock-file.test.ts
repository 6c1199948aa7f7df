import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

interface Locked {
  readonly optionalDependencies?: Record<string, string>;
  readonly integrity?: string;
}

const lockFile = new URL("../../../package-lock.json", import.meta.url);
const packages: Record<string, Locked> = JSON.parse(readFileSync(lockFile, "utf8")).packages;

/** npm silently omits an optional package that the lock file lacks. */
describe("package-lock.json", () => {
  for (const owner of ["", "node_modules/@harperfast/rocksdb-js", "node_modules/lmdb"])
    it(`pins every optional binary of ${owner || "the package"} by its hash`, () => {
      const binaries = Object.keys(packages[owner]?.optionalDependencies ?? {});
      assert.ok(binaries.length > 1);
      for (const name of binaries) assert.match(packages[`node_modules/${name}`]?.integrity ?? "", /^sha512-/, name);
    });
});
