// Describes an announced event and what the cluster does about it. All views print this description, and it rests on
// the same preview as the reply to the announcement.

import type { AnnouncedEvent } from "../../../src/api/protocol/plan-report.js";
import type { Policy } from "../../../src/base/config/policy.js";
import { formatDuration } from "../../../src/base/text/duration.js";
import { formatMoment } from "../../../src/base/text/moment.js";
import type { Preview } from "../../../src/control/plan/preview.js";
import {
  everyGroup,
  isMultiplier,
  type Profile,
  type ProfileWindow,
  rateOf,
} from "../../../src/prediction/forecast/profile.js";
import { isTenantGroup, tenantName } from "../../../src/prediction/load/tenant-group.js";

export interface Announcement {
  readonly profile: Profile;
  readonly window: ProfileWindow;
  readonly preview: Preview | undefined;
  /** The fragments that the added load falls on, and their primaries. Known only within the planner's horizon. */
  readonly spread: { readonly fragments: number; readonly nodes: number } | undefined;
}

type Assessment = Pick<AnnouncedEvent, "state" | "text" | "remedy" | "nodesNeeded">;

export function announcedEvent(announcement: Announcement, policy: Policy, wallMs: number): AnnouncedEvent {
  const { profile, window, preview } = announcement;
  const { name, group, targets } = profile;
  const head = { name, group, tables: targets.map(({ table }) => table), ...window };
  const what = `${subjectOf(profile)} ${amountOf(profile)}`;
  if (window.fromMs <= wallMs)
    return { ...head, state: "running", text: `${what} until ${formatMoment(window.toMs, wallMs)}.`, remedy: "" };
  const when = `${formatMoment(window.fromMs, wallMs)}, in ${formatDuration(Math.max(1000, window.fromMs - wallMs))}`;
  const announced = `${what} at ${when}, for ${formatDuration(window.toMs - window.fromMs)}.`;
  if (preview === undefined || preview.unknown !== undefined) {
    const why = preview?.unknown === undefined ? "" : `: ${preview.unknown}`;
    return { ...head, state: "unknown", text: `${announced} Whether it fits is not known yet${why}.`, remedy: "" };
  }
  const assessment = assess(preview, announcement.spread, policy, wallMs);
  return { ...head, ...assessment, text: `${announced} ${assessment.text}.` };
}

function subjectOf({ name, group }: Profile): string {
  if (group === everyGroup) return `Event ${name}`;
  return `Event ${name} (${isTenantGroup(group) ? `tenant ${tenantName(group)}` : `group ${group}`})`;
}

function amountOf(profile: Profile): string {
  return isMultiplier(profile)
    ? `multiplies the load by ${profile.factor}`
    : `adds ${Number(rateOf(profile).toPrecision(6))} queries/s`;
}

function assess(preview: Preview, spread: Announcement["spread"], policy: Policy, wallMs: number): Assessment {
  const { nodes, fits, actions, findings, busiestBefore, busiestAfter } = preview;
  const nodesNeeded = Math.max(1, Math.ceil(preview.nodesNeeded - 1e-9));
  const result = (state: Assessment["state"], text: string, remedy = ""): Assessment => {
    return { state, text, remedy, nodesNeeded };
  };
  const acts = policy.mode === "predictive";
  const shortage = `It needs ${nodesNeeded} nodes, and the cluster has ${nodes}`;
  if (nodesNeeded > nodes) {
    const most = policy.scaling?.mostNodes;
    if (acts && most !== undefined && nodesNeeded <= most)
      return result("scaling", `${shortage}; autoscaling adds nodes before it`);
    const remedy =
      acts && most !== undefined
        ? `Raise scaling.maxNodes from ${most} to ${nodesNeeded}`
        : `Add ${counted(nodesNeeded - nodes, "node")} before then`;
    if (!fits) return result("overload", shortage, remedy);
  }
  if (!acts && busiestBefore > 1)
    return result(
      "overload",
      `The busiest node will be at ${percent(busiestBefore)}, because the policy ${policy.mode} does not prepare for it`,
      "Let the planner prepare with: foreshard policy set predictive",
    );
  if (!fits)
    return result(
      "overload",
      `The plan leaves the busiest node at ${percent(busiestAfter)}`,
      capitalised(findings[0]?.text ?? "add nodes, or spread the load over more keys"),
    );
  const margin = nodesNeeded > nodes ? `; ${nodesNeeded} nodes would leave the usual headroom` : "";
  if (actions.length === 0 || !acts) {
    const where =
      spread && `its load falls on ${counted(spread.fragments, "fragment")} of ${counted(spread.nodes, "node")}, and `;
    const busiest = `the busiest node will be at ${percent(acts ? busiestAfter : busiestBefore)}`;
    return result("ready", `The cluster is ready for it: ${where ?? ""}${busiest}${margin}`);
  }
  const startMs = Math.min(...actions.map((action) => action.startMs));
  const from = startMs <= wallMs ? "now" : `at ${formatMoment(startMs, wallMs)}`;
  const effect = `from ${percent(busiestBefore)} to ${percent(busiestAfter)}`;
  return result("planned", `Preparation starts ${from}, and brings the busiest node ${effect}${margin}`);
}

function capitalised(text: string): string {
  return /^[a-z]+ /.test(text) ? text.charAt(0).toUpperCase() + text.slice(1) : text;
}

function counted(count: number, one: string): string {
  return `${count} ${one}${count === 1 ? "" : "s"}`;
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}
