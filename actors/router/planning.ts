// Exports and imports the planner's settings in their stored form, for backups.

import type { BodyOf } from "../../src/api/protocol/operations.js";
import { linesThatFit } from "../../src/api/protocol/reply-page.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { profileSchema } from "../../src/control/ledger/event.js";
import { scheduleError } from "../../src/prediction/forecast/profile.js";
import type { Leaders } from "./leaders.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

export function exportPlanning(
  { barrier, locations, tracker }: Services,
  pending: PendingRequest,
  { skip }: BodyOf<"exportPlanning">,
): Effects {
  return barrier.wait(pending, 0, () => {
    const views = locations.views();
    const all = views.flatMap(({ profiles, pastReshapes }) => [
      ...[...profiles.values()].sort((a, b) => (a.name < b.name ? -1 : 1)).map((profile) => ({ profile })),
      ...pastReshapes.map((reshape) => ({ reshape })),
    ]);
    const items = linesThatFit(all.slice(skip), (item) => item);
    const stored = views[0]?.policy;
    return tracker.reply(pending, {
      ...(stored && { policy: { fields: stored.policy, isFree: stored.isFree === true } }),
      items,
      next: skip + items.length < all.length ? skip + items.length : null,
    });
  });
}

/** Like a stored profile, it may name tables that do not exist. */
export function importProfile(
  { leaders, tracker }: Services & { readonly leaders: Leaders },
  pending: PendingRequest,
  body: BodyOf<"importProfile">,
  context: Context,
): Effects {
  const profile = profileSchema.safeParse(body.profile).data;
  const problem = profile && profile.atMs === undefined ? scheduleError(profile.schedule, profile.timeZone) : undefined;
  if (profile === undefined || problem !== undefined)
    return tracker.reject(pending, fault("BAD_PROFILE", problem ?? "this is not an exported profile; use putProfile"));
  const done = (): Effects => tracker.reply(pending, { profile: profile.name });
  const request = { kind: "putProfile", profile } as const;
  return leaders.submit({ pending, partition: 0, request, changes: true, done }, context);
}
