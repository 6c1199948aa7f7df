// Stores load profiles and announced events, and removes events that have long ended.
// - No two profiles declare load for the same group and table at the same time.

import { limits } from "../../src/base/config/limits.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { unsupportedByCluster } from "../../src/control/ledger/node-versions.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { everyGroup, needsExpectedEvents, overlapOf, type Profile } from "../../src/prediction/forecast/profile.js";
import type { Draft } from "./draft.js";
import type { LeaderState } from "./state.js";

/** Over a week, so that a forecaster which rebuilds its models does not expect the event's load again a week later. */
const endedEventKeptMs = 8 * 86_400_000;

/** The profiles and events of the whole cluster. */
export function declaredProfiles({ tail, firstTail = tail }: LeaderState): readonly Profile[] {
  return [...firstTail.view.profiles.values()];
}

export function putProfile(
  { config }: LeaderState,
  view: ClusterView,
  profile: Profile,
  wallMs: number,
): Result<readonly LedgerEvent[]> {
  if (config.partition !== 0)
    return fail("BAD_REQUEST", "profiles are stored in the first control partition; send the request to its leader");
  const unsupported =
    needsExpectedEvents(profile) &&
    unsupportedByCluster(view, "expectedEvents", "an event, or a factor for one group,");
  if (unsupported) return unsupported;
  for (const other of view.profiles.values()) {
    const overlap = other.name === profile.name ? undefined : overlapOf(profile, other, wallMs);
    if (overlap !== undefined) return fail("BAD_PROFILE", overlapText(other, overlap), { profile: other.name });
  }
  const put = { kind: "profilePut", profile } as const;
  if (view.profiles.has(profile.name) || view.profiles.size < limits.profiles) return ok([put]);
  const [oldest] = eventsEndedBy(view, wallMs).sort((a, b) => a.expiresMs - b.expiresMs);
  return oldest === undefined
    ? fail("NOT_POSSIBLE", `there are ${limits.profiles} profiles already; remove one first`)
    : ok([{ kind: "profileRemoved", name: oldest.name }, put]);
}

export function removeEndedEvents(draft: Draft, wallMs: number): void {
  for (const { name } of eventsEndedBy(draft.view, wallMs - endedEventKeptMs))
    draft.emit({ kind: "profileRemoved", name });
}

function eventsEndedBy({ profiles }: ClusterView, wallMs: number): Profile[] {
  return [...profiles.values()].filter(({ atMs, expiresMs }) => atMs !== undefined && expiresMs <= wallMs);
}

function overlapText({ name, group, atMs }: Profile, overlapMs: number): string {
  const whose = group === everyGroup ? "all groups" : `group ${group}`;
  const clash = `${name} declares demand of ${whose} on the same table at ${new Date(overlapMs).toISOString()}`;
  return atMs === undefined
    ? `profile ${clash}; declare it once`
    : `event ${clash}; choose another time, or cancel it first with: foreshard expect cancel ${name}`;
}
