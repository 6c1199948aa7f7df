// Reads the package version from package.json and checks the Node version.

import { readFileSync } from "node:fs";
import * as z from "zod";
import { interpreted } from "../../src/kernel/decoder.js";

const manifest = z.object({ version: z.string() });

export function packageVersion(): string {
  // Compiled files are in dist/, one level deeper than their sources.
  const text = readFileSync(new URL("../../../package.json", import.meta.url), "utf8");
  return manifest.parse(JSON.parse(text), interpreted).version;
}

const oldestNode = [20, 19] as const;

/** Returns an error message if Node is too old; an old version would otherwise start and fail later. */
export function nodeVersionError(running: string = process.versions.node): string | undefined {
  const [major = 0, minor = 0] = running.split(".").map(Number);
  const isNewEnough = major > oldestNode[0] || (major === oldestNode[0] && minor >= oldestNode[1]);
  return isNewEnough ? undefined : `Node ${oldestNode.join(".")} or newer is needed, and this is ${running}`;
}
