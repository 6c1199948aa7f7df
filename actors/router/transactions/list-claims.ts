// Finds the unique index entries that routers of 0.2 wrote for list members. They exist only under a key tagged as
// coming from a list (`src/query/claim-keys.ts`), so writing the untagged key would not conflict with them. Reading
// them first is much cheaper than locking every tagged variant.

import { sameBytes } from "../../../src/kernel/bytes.js";
import type { Context } from "../../../src/kernel/context.js";
import type { Effects } from "../../../src/kernel/effect.js";
import { listVariants, plainKey } from "../../../src/query/claim-keys.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { claimPosition, type IndexMaintenance, rowName, type StepPlan } from "./claims.js";
import { type Owners, readOwners } from "./read-rows.js";

/** Reads the list variants of all claimed values, then calls `retry`. Returns undefined if all were read before. */
export function findListClaims(
  services: Services,
  { pending, maintenance }: { readonly pending: PendingRequest; readonly maintenance: IndexMaintenance },
  plan: StepPlan,
  retry: (context: Context) => Effects,
  context: Context,
): Effects | undefined {
  const takes = plan.indexSteps.filter(({ kind }) => kind === "take");
  const unread = takes.flatMap(({ values, key: wanted }) => {
    const name = rowName(values, wanted);
    if (maintenance.variants.has(name) || !sameBytes(plainKey(wanted), wanted)) return [];
    maintenance.variants.set(name, []);
    return listVariants(wanted).flatMap((key) => {
      const place = claimPosition(services, values, key);
      return place === undefined ? [] : [{ name, values, key, place }];
    });
  });
  if (unread.length === 0) return undefined;
  const onOwners = (owners: readonly Owners[], later: Context): Effects => {
    for (const [at, { name, key }] of unread.entries())
      if (owners[at]?.length !== 0) maintenance.variants.get(name)?.push(key);
    return retry(later);
  };
  return readOwners(services, pending, unread, onOwners, context);
}
