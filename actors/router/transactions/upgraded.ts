// Rejects requests that need reservations or `updateFirst` until the cluster version is raised.

import { featureVersions, supports } from "../../../src/config/versions.js";
import type { Context } from "../../../src/kernel/context.js";
import type { Effects } from "../../../src/kernel/effect.js";
import { fault } from "../../../src/kernel/fault.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import type { Resume } from "./pauses.js";

/** `what` names the feature in the error message. */
export function whenUpgraded(
  { locations, barrier, tracker }: Services,
  { pending, table, what }: { readonly pending: PendingRequest; readonly table: Located; readonly what: string },
  resume: Resume,
  context: Context,
): Effects {
  const isUpgraded = (): boolean => locations.views().some((view) => supports(view, "fullTransactions"));
  if (isUpgraded()) return resume(context);
  const note = `${what} needs cluster version ${featureVersions.fullTransactions}; finish the upgrade of all processes`;
  return barrier.wait(pending, table.partition, (later) =>
    isUpgraded() ? resume(later) : tracker.reject(pending, fault("NOT_POSSIBLE", note)),
  );
}
