// Which nats-server versions are refused, and which are accepted but have known defects.

import { fail, type Result } from "../../src/base/kernel/fault.js";

/**
 * The oldest supported version. Before 2.12, the conditional append that fences log writers is missing; up to 2.12.4, a
 * stream replica could lose records after catching up.
 */
const minVersion = "2.12.5";
/** The first release of each line with the fixes for consumer panics, diverging replicas and a purge race. */
const fixedIn = { current: "2.14.5", previous: "2.12.15" } as const;

export const recommendedVersion = fixedIn.current;
export const installAdvice = `install nats-server ${recommendedVersion} or newer on the PATH (https://nats.io/download/)`;

/** The release that the long tests run on. */
const testedRelease = "v2.15.1";
/** The names of Node's architectures in the official Linux archives. */
const archiveNames: Readonly<Record<string, string>> = { x64: "amd64", arm64: "arm64", arm: "arm7" };

/** The shell command that installs an official nats-server where it is found. `platform` is like `linux-x64`. */
export function installCommand(platform: string): string {
  const [system, architecture = ""] = platform.split("-");
  if (system === "darwin") return "brew install nats-server";
  if (system !== "linux" || archiveNames[architecture] === undefined)
    return `go install github.com/nats-io/nats-server/v2@${testedRelease}`;
  const name = `nats-server-${testedRelease}-linux-${archiveNames[architecture]}`;
  const url = `https://github.com/nats-io/nats-server/releases/download/${testedRelease}/${name}.tar.gz`;
  return `curl -fsSL ${url} | sudo tar -xz --no-same-owner --strip-components=1 -C /usr/local/bin ${name}/nats-server`;
}

/** Negative if `a` is older than `b`. A prerelease is older than its release. */
export function compareVersions(a: string, b: string): number {
  const others = partsOf(b);
  const differences = partsOf(a).map((part, at) => part - (others[at] ?? 0));
  return differences.find((difference) => difference !== 0) ?? 0;
}

function partsOf(version: string): readonly number[] {
  const [, major = 0, minor = 0, patch = 0, prerelease] = /^(\d+)\.(\d+)\.(\d+)(-)?/.exec(version) ?? [];
  return [Number(major), Number(minor), Number(patch), prerelease === undefined ? 1 : 0];
}

export function isNewEnough(version: string): boolean {
  return compareVersions(version, minVersion) >= 0;
}

export function isOutdated(version: string): boolean {
  return compareVersions(version, version.startsWith("2.12.") ? fixedIn.previous : fixedIn.current) < 0;
}

/** Before 2.15, a move could drop the old copies of a stream before the new ones were complete (nats-server#8432). */
export function movesStreamsSafely(version: string): boolean {
  return compareVersions(version, "2.15.0") >= 0;
}

export function tooOld(where: string, version: string, remedy: string): Result<never> {
  const cause = `the nats-server at ${where} is version ${version}; ${minVersion} or newer is needed`;
  return fail("ENGINE", `${cause}: ${remedy}`, { version });
}
