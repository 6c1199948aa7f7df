// The version of this package, and the check of the Node version.

/** Repeats package.json, which a bundled application does not have. */
export function packageVersion(): string {
  return "0.5.0";
}

const oldestNode = 26;

/** Returns an error message if Node is too old; an old version would otherwise start and fail later. */
export function nodeVersionError(running: string = process.versions.node): string | undefined {
  const isNewEnough = Number.parseInt(running, 10) >= oldestNode;
  return isNewEnough ? undefined : `Node ${oldestNode} or newer is needed, and this is ${running}`;
}
