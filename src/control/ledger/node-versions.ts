// Protocol versions of the nodes in a cluster view. During an upgrade they can be above the cluster version, and the
// base cluster version also admits nodes of release 0.1.

import { type Feature, featureVersions, notRaisedMessage, supports } from "../../base/config/versions.js";
import { type Fault, fail, fault } from "../../base/kernel/fault.js";
import { versionOfIncarnation } from "../../data/legacy/processes.js";
import type { ClusterView, NodeView } from "./view.js";

type Process = Pick<NodeView, "incarnation" | "protocolVersion">;

export function versionOf({ protocolVersion, incarnation }: Process): number {
  return protocolVersion ?? versionOfIncarnation(incarnation);
}

/** The rejection of a request that arrives before the cluster version has been raised far enough. */
export function notRaised({ clusterVersion }: ClusterView): Fault {
  return fault("UNAVAILABLE", `${notRaisedMessage(clusterVersion)}; see: foreshard upgrade status`);
}

/** The rejection of `what` if the cluster version is too low for the feature. */
export function unsupportedByCluster(
  view: ClusterView,
  feature: Feature,
  what: string,
): { ok: false; fault: Fault } | undefined {
  if (supports(view, feature)) return undefined;
  const remedy = "finish the upgrade first (see: foreshard upgrade status)";
  return fail("NOT_POSSIBLE", `${what} needs cluster version ${featureVersions[feature]}; ${remedy}`);
}
