// The result of `Admin.clusterVersion`.

/** The state of an upgrade. Version 3 corresponds to release 0.3. */
export interface ClusterVersionInfo {
  /** The cluster version. Older releases cannot join the cluster. */
  readonly version: number;
  /** The highest version that the leader implements. */
  readonly latest: number;
  /** Whether an operator holds the version back. */
  readonly held: boolean;
  /** Other reasons why the version is not raised, each with its remedy. */
  readonly waitingFor: readonly string[];
  /** The running processes and their protocol versions. */
  readonly processes: readonly { readonly name: string; readonly version: number }[];
}
