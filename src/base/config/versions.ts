// Protocol versions, and the version that each feature requires. Protocol version n was introduced by release 0.n.
// - The cluster version is stored in the ledger and never decreases. Nothing that needs a later version is stored.
// - Below `minClusterVersion`, no replica is opened and no query is served. The leader records only what the raise needs:
//   which nodes run, and the new epochs of restarted primaries. So nothing writes the formats of earlier versions.
// - Processes learn of a raise at different times, so decoders accept every format regardless of the cluster version.

/** The version that this build implements. */
export const protocolVersion = 5;

/** The lowest cluster version at which this build serves: that of the previous release, which may run beside it. */
export const minClusterVersion = 4;

/** The version of a ledger that records none, as written by releases 0.1 and 0.2. */
export const baseClusterVersion = 2;

/** The release that introduced a protocol version, for messages. */
export function releaseOf(version: number): string {
  return `0.${version}`;
}

/** Why a process that implements `version` cannot take part in a cluster. */
export function tooOldMessage(process: string, version: number, clusterVersion: number): string {
  return (
    `${process} runs Foreshard ${releaseOf(version)}, but the cluster version is ${clusterVersion}; ` +
    `upgrade it to ${releaseOf(clusterVersion)} or newer`
  );
}

export const featureVersions = {
  /** Hash tables that may be split inside a partition. */
  partitionSplits: 5,
  /** One-off announced events, and factors for one group. */
  expectedEvents: 5,
  /** The `rename` change. */
  renameChange: 5,
  /** Schemas with lookahead, `discriminator`, the formats of generators, or references below a nested `$id`. */
  generatedSchemas: 5,
  /** Paths with quoted names, which reach any field. */
  exactPaths: 5,
  /** Primaries report where the load and the rows of a fragment lie. */
  keySurveys: 5,
  /** A log that continues after a loss skips LSNs, so that no row version is reused. */
  skippedVersions: 5,
  /** Backups hold the progress of range updates. */
  restoredUpdates: 5,
  /** A unique index can get a hidden table although its table has one fragment. */
  splittableIndexes: 5,
  /** A node may convert its store to RocksDB. */
  convertedStores: 5,
  /** Backups take the files of replicas, and restores and imports load files. */
  clientFiles: 5,
  /** The scans that check a transaction's ranges count as one operation towards rates. */
  scanParts: 5,
} as const;
export type Feature = keyof typeof featureVersions;

/** A cluster view, or a shard's assignment. */
export interface Versioned {
  readonly clusterVersion?: number | undefined;
}

/** Whether the cluster version must be raised before anything is served. */
export function awaitsRaise({ clusterVersion }: { readonly clusterVersion: number }): boolean {
  return clusterVersion < minClusterVersion;
}

/** Why nothing is served at `clusterVersion`. */
export function notRaisedMessage(clusterVersion: number): string {
  return `the cluster version is ${clusterVersion}, and Foreshard ${releaseOf(protocolVersion)} needs ${minClusterVersion} or higher`;
}

/** Whether the cluster version allows a feature. A view that is not loaded yet counts as the base version. */
export function supports(view: Versioned | undefined, feature: Feature): boolean {
  return (view?.clusterVersion ?? baseClusterVersion) >= featureVersions[feature];
}
