// Lists what keeps the cluster version from being raised. Every machine runs a node, so a machine that is stopped or
// unreachable shows as a node that is down. All other processes are found as readers of the ledger stream.

import type { VersionStatus } from "../../../src/api/protocol/admin.js";
import { protocolVersion, releaseOf } from "../../../src/base/config/versions.js";
import type { VersionSurvey } from "../../../src/base/kernel/effect.js";
import { unreadableSettings } from "../../../src/control/ledger/conversion.js";
import { versionOf } from "../../../src/control/ledger/node-versions.js";
import type { VersionRecord } from "../../../src/control/ledger/version-record.js";
import type { ClusterView, NodeView } from "../../../src/control/ledger/view.js";

const unlisted =
  "the processes cannot be listed; check that all NATS servers are up and that the user of the control hosts " +
  "may publish to $JS.API.CONSUMER.LIST.*";

/** The lowest version seen under each name. A killed process is listed until NATS removes its consumer. */
export function runningProcesses(view: ClusterView, { readers = [] }: VersionSurvey): VersionStatus["processes"] {
  const versions = new Map<string, number>();
  for (const node of view.nodes.values()) if (node.state === "up") versions.set(node.id, versionOf(node));
  for (const { name, version } of readers) versions.set(name, Math.min(version, versions.get(name) ?? version));
  return [...versions].sort(([a], [b]) => (a < b ? -1 : 1)).map(([name, version]) => ({ name, version }));
}

/**
 * Lists the processes older than `target`, which prevent raising the version even by force. An older node that is down
 * may be on a machine that is only unreachable, and NATS cannot always keep that machine's control host from leading
 * (`cluster/runtime/lease-fence.ts`).
 */
export function outdatedProcesses(view: ClusterView, survey: VersionSurvey, target: number): readonly string[] {
  const running = runningProcesses(view, survey)
    .filter(({ version }) => version < target)
    .map(({ name, version }) => `${name} runs ${releaseOf(version)}, or stopped less than a minute ago; upgrade it`);
  const unreachable = downNodes(view)
    .filter((node) => versionOf(node) < target)
    .map(
      (node) =>
        `node ${node.id} is down, and its machine may still run ${releaseOf(versionOf(node))}, which could corrupt ` +
        `the metadata; upgrade the machine, or stop it and run: foreshard remove ${node.id}`,
    );
  return [...running, ...unreachable];
}

function downNodes(view: ClusterView): readonly NodeView[] {
  return [...view.nodes.values()].filter(({ state }) => state === "down");
}

export function obstacles(
  view: ClusterView,
  survey: VersionSurvey,
  record: VersionRecord,
  target: number,
): readonly string[] {
  if (view.clusterVersion >= target) return [];
  const isDecided = record.version >= target;
  if (isDecided && record.forced) return outdatedProcesses(view, survey, target);
  // A node that is down blocks the upgrade whichever release it last ran, because it may be being rolled back.
  const down = isDecided ? [] : downNodes(view).filter((node) => versionOf(node) >= target);
  return [
    ...outdatedProcesses(view, survey, target),
    ...down.map(({ id }) => `node ${id} is down; start it with ${releaseOf(protocolVersion)}, or remove it`),
    ...(survey.readers === undefined ? [unlisted] : []),
    ...unreadableSettings(view),
  ];
}
