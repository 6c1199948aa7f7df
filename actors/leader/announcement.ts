// Answers what this control partition, and the autoscaler, would do for the next window of a profile.

import type { Done } from "../../src/api/protocol/admin.js";
import type { PreviewReply } from "../../src/api/protocol/preview.js";
import type { Context } from "../../src/base/kernel/context.js";
import { ok, type Result } from "../../src/base/kernel/fault.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import type { Action } from "../../src/control/plan/action.js";
import type { Preview } from "../../src/control/plan/preview.js";
import { daySlots, horizonNames, horizonSteps } from "../../src/prediction/forecast/horizons.js";
import { everyGroup, type Profile } from "../../src/prediction/forecast/profile.js";
import { resizeSlots } from "../../src/prediction/scaling/conditions.js";
import { previewProfile } from "./planner/preview.js";
import { policyOf } from "./planner.js";
import { putProfile } from "./profiles.js";
import { quotaLines } from "./quotas.js";
import type { LeaderState } from "./state.js";

/** Keeps the reply within a NATS message. */
const maxSteps = 500;
const costAssumed =
  "the target gets no requests now, so its rows are assumed to be cached and its requests may cost far more; " +
  "run foreshard plan once it has some load";

/** The first partition also checks that the profile could be stored, and lists the quotas. */
export function answerPreview(state: LeaderState, profile: Profile, context: Context): Result<Partial<Done>> {
  const { view } = state.tail;
  const isFirst = state.config.partition === 0;
  const stored = isFirst ? putProfile(state, view, profile, context.wallMs) : undefined;
  if (stored?.ok === false) return stored;
  const exact = previewProfile(state, profile, context);
  const planned = { ...exact, nodesNeeded: Math.ceil(exact.nodesNeeded - 1e-9) };
  const { fromMs: _from, toMs: _to, actions, findings, isCostAssumed, ...figures } = planned;
  const growth = growthFor(state, planned, context.wallMs);
  const preview: PreviewReply = {
    ...figures,
    steps: actions.slice(0, maxSteps).map((action) => stepOf(view, action)),
    findings: [...findings.map(({ text }) => text), ...(isCostAssumed === true ? [costAssumed] : [])],
    ...(growth && { growth }),
    usualRate: usualRate(state, profile),
  };
  return ok({ preview, ...(isFirst && { quotas: quotaLines(state, context) }) });
}

function stepOf({ tables, fragments }: ClusterView, action: Action): PreviewReply["steps"][number] {
  const { kind, fragment, piece, from, bytes, startMs, isLate } = action;
  const table = tables.get(fragments.get(fragment)?.table ?? -1)?.name ?? "";
  return {
    ...{ kind, table, fragment, from, bytes, startMs, isLate },
    ...(piece !== undefined && { piece }),
    ...(action.kind === "split" && { pieces: action.pieces ?? 2 }),
    ...("to" in action && { to: action.to }),
  };
}

/** The controller adds nodes just in time while scaling pays, and otherwise a day ahead (`src/prediction/scaling/controller.ts`). */
function growthFor({ tail, scaling: memory }: LeaderState, preview: Preview, wallMs: number): PreviewReply["growth"] {
  const { mode, scaling } = policyOf(tail.view);
  const nodes = Math.min(preview.nodesNeeded, scaling?.mostNodes ?? 0);
  if (scaling === undefined || mode !== "predictive" || nodes <= preview.nodes) return undefined;
  const slotMs = memory.feed?.controller.slotMs ?? scaling.horizonMs / horizonSteps;
  const { conditions } = memory;
  const resizeMs = conditions === undefined ? slotMs : conditions.startMs + conditions.moveMs;
  const isPlanned = conditions !== undefined && memory.feed?.controller.review?.pays === true;
  const leadSlots = isPlanned ? resizeSlots(conditions, slotMs, preview.nodes, nodes) + 1 : daySlots;
  const atMs = Math.max(wallMs, preview.fromMs - leadSlots * slotMs);
  return { nodes, atMs, readyMs: atMs + resizeMs };
}

function usualRate({ planner: { forecastCache }, tail }: LeaderState, { group, targets }: Profile): number {
  const short = horizonNames.indexOf("short");
  let rate = 0;
  for (const { news } of forecastCache.of([...tail.view.fragments.keys()], short)) {
    const name = tail.view.tables.get(news.table)?.name;
    if ((group !== everyGroup && group !== news.group) || !targets.some(({ table }) => table === name)) continue;
    const known = news.recent.filter((value) => value >= 0);
    rate += known.reduce((sum, value) => sum + value, 0) / Math.max(1, known.length);
  }
  return rate;
}
