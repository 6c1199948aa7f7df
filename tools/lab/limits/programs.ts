// Loads the client library of a build, which may be another release.

import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type connect, FaultError } from "../../../cluster/client/index.js";
import { scriptOf } from "../upgrade/release.js";
import type { Programs } from "../workload/live.js";

export async function programsOf(build: string): Promise<Programs> {
  const url = pathToFileURL(join(build, "dist", "cluster", "client", "index.js"));
  const library: { readonly connect: typeof connect; readonly FaultError: typeof FaultError } = await import(url.href);
  // The checkers recognize faults with `instanceof`.
  if (library.FaultError !== FaultError) Object.setPrototypeOf(library.FaultError.prototype, FaultError.prototype);
  return { connect: library.connect, cli: scriptOf(build, "foreshard") };
}
