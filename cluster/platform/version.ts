// The version of this package. It is repeated here because a bundled application has no package.json to read it from.

export function packageVersion(): string {
  return "0.4.0";
}
