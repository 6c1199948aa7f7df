// The version of this package, and the check of the Node version.

/** Repeats package.json, which a bundled application does not have. */
export function packageVersion(): string {
  return "0.5.0";
}

const oldestNode = [20, 19] as const;

/** Returns an error message if Node is too old; an old version would otherwise start and fail later. */
export function nodeVersionError(running: string = process.versions.node): string | undefined {
  const [major = 0, minor = 0] = running.split(".").map(Number);
  const isNewEnough = major > oldestNode[0] || (major === oldestNode[0] && minor >= oldestNode[1]);
  return isNewEnough ? undefined : `Node ${oldestNode.join(".")} or newer is needed, and this is ${running}`;
}
