// The meaning and remedy of each kind of incident, shared by the page, the command line and the manual.

import type { IncidentInfo } from "../../client/index.js";

export const incidentMeanings: Readonly<Record<string, { readonly is: string; readonly cure: string }>> = {
  logRegressed: { is: "The log lost records that replicas still have", cure: "check the disk of NATS" },
  logRecreated: { is: "A log stream was deleted and recreated", cure: "find out who deleted it" },
  logGap: {
    is: "Records are missing from the log",
    cure: "start the nodes named in the incident, or restore a folder",
  },
  recordCorrupt: { is: "A log record is damaged", cure: "check the disk of NATS" },
  replicaDiverged: {
    is: "Replicas differ",
    cure: "compare them, then move the wrong node's folder away",
  },
  replicaClosed: {
    is: "An internal error closed a replica, which reopens by itself",
    cure: "report the shardFailed line of the node's log as a bug",
  },
  // No release raises this kind without a subtype, but a leader of 0.2 drops the subtype.
  replicaRebuilt: {
    is: "A leader of release 0.2 recorded an incident whose kind it did not know",
    cure: "read the note",
  },
  processTooOld: { is: "A node is older than the cluster version", cure: "stop its machine and upgrade it" },
  settingsUnreadable: {
    is: "Index definitions or quotas in the ledger are corrupt",
    cure: "discard them as the note describes",
  },
  replicaRepaired: { is: "A replica that differed from the majority was replaced", cure: "" },
  compactionFailed: {
    is: "A node could not convert or compact its store",
    cure: "free space on its disk, or check its host.log",
  },
  compactionInterrupted: { is: "A compaction was interrupted", cure: "" },
  streamMoveInterrupted: { is: "A stream move lost a NATS server", cure: "restart that server" },
  diskStalled: {
    is: "The node's disk stopped responding, so its primaries moved",
    cure: "check the disk and the kernel's log",
  },
  nodeLost: { is: "The node stopped responding", cure: "check its host.log" },
  storeReplaced: { is: "The node came back with an empty or different disk", cure: "" },
  storeRolledBack: { is: "The node came back with an older copy of its disk", cure: "" },
  copyAbandoned: { is: "A copy to a node stopped for lack of disk space", cure: "free space on the node" },
  copyStalled: {
    is: "A copy of a replica made no progress for 30 seconds",
    cure: "remove the cause that the note names, or cancel the move",
  },
  indexStalled: {
    is: "An index build made no progress for 30 seconds",
    cure: "remove the cause that the note names, or drop the index",
  },
  backupStalled: {
    is: "A continuous backup made no progress for a minute",
    cure: "remove the cause that the note names, or restart the backup",
  },
  indexDuplicates: {
    is: "Rebuilding a unique index revealed rows with the same value",
    cure: "change or delete all but one of those rows",
  },
  ledgerLost: {
    is: "The metadata in NATS is missing or older than the nodes' copies, so queries fail",
    cure: "keep the nodes' folders, and run foreshard recover",
  },
  ledgerRecovered: { is: "The metadata was rebuilt after NATS data was lost", cure: "check the latest writes" },
  storeForeign: {
    is: "The node's disk belongs to another cluster or an abandoned history",
    cure: "run foreshard recover; keep its folder, which may hold the only copies",
  },
  parkedDiscarded: { is: "Parked rows were deleted, so they will be copied in full if needed", cure: "" },
  parkedDamaged: { is: "Parked rows are damaged, and are copied again", cure: "check the node's disk" },
  storeCorrupt: { is: "A replica's metadata is damaged, so its rows are copied again", cure: "check the node's disk" },
};

const outcomes: Readonly<Record<string, string>> = {
  healed: "Resolved automatically; no acknowledged write was lost.",
  noticed: "",
  refused: "Its fragments stay unavailable until you intervene.",
};

/** Describes an incident, its outcome and the remedy. A kind from a newer version is shown by name. */
export function incidentSentence({
  what,
  outcome,
  fragments,
  note,
  endedMs,
}: Omit<IncidentInfo, "atMs" | "node" | "outcome"> & { readonly outcome: string }): string {
  const { is, cure } = incidentMeanings[what] ?? { is: what, cure: "" };
  // The note on a lost node already says what happened.
  const isRepeated = what === "nodeLost" && note !== "";
  const where = fragments.length === 0 ? "" : ` (${fragmentsText(fragments)})`;
  const remedy = outcome === "healed" || endedMs !== undefined || cure === "" ? "" : `To do: ${cure}.`;
  return [
    isRepeated ? "" : `${is}${where}.`,
    note === "" ? "" : `${note}${note.endsWith(".") ? "" : "."}`,
    endedMs === undefined ? (outcomes[outcome] ?? "") : `It ended at ${new Date(endedMs).toISOString()}.`,
    remedy,
  ]
    .filter((text) => text !== "")
    .join(" ");
}

function fragmentsText(fragments: readonly number[]): string {
  const named = fragments.slice(0, 8).join(", ");
  return `fragment${fragments.length === 1 ? "" : "s"} ${named}${fragments.length > 8 ? ` and ${fragments.length - 8} more` : ""}`;
}
