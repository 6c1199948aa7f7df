// Recognises processes of releases 0.1 and 0.2, which report no protocol version, and tells them why they cannot start.

import { releaseOf } from "../../base/config/versions.js";

/** Release 0.2 appends this to its hexadecimal process ids. */
const suffix = "sv";

export function versionOfIncarnation(incarnation: string): number {
  return incarnation.endsWith(suffix) ? 2 : 1;
}

/** Consumers are named `<host>-<incarnation>-<random>`. */
export function readerOfConsumer(consumer: string): { readonly name: string; readonly version: number } {
  const [, name = consumer, incarnation = ""] = /^(.+)-([^-]+)-[^-]+$/.exec(consumer) ?? [];
  return { name, version: versionOfIncarnation(incarnation) };
}

/**
 * Releases 0.1 and 0.2 check no version at startup. They do compare the partition count in the lease stream's metadata
 * with their own, and exit with a message that quotes it. This value makes that message state the real cause.
 */
export function partitionsWithNotice(partitions: number, clusterVersion: number): string {
  const notice = `and requires Foreshard ${releaseOf(clusterVersion)} or newer. Upgrade this machine and keep its data`;
  return `${partitions} ${notice} folder. Ignore the rest of this message`;
}

export function withoutNotice(value: string): string {
  return value.replace(/ .*/, "");
}

/** A client library of 0.2 sends the cluster time as a last client group, after a NUL character, which no name has. */
export function readTimeGroup(groups: readonly string[]): number | undefined {
  const name = groups.at(-1);
  if (name?.startsWith("\u0000") !== true) return undefined;
  const timeMs = Number(name.slice(1));
  return timeMs >= 0 ? timeMs : undefined;
}
