// Stores client group quotas in the ledger, divides them among the nodes and reports their use.
// Nodes send demand and storage use in heartbeats, and the first control partition's leader replies with their shares.

import type { QuotaLine } from "../../src/api/protocol/admin.js";
import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import type { Heartbeat, HeartbeatAnswer } from "../../src/api/protocol/control.js";
import { limits } from "../../src/base/config/limits.js";
import type { Context } from "../../src/base/kernel/context.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { quoted } from "../../src/base/kernel/quoted.js";
import type { NodeId } from "../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { layoutOf } from "../../src/control/ledger/layout.js";
import { quotasFingerprint } from "../../src/control/ledger/settings.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { fullByForecast, fullByGrowth } from "../../src/control/quota/outlook.js";
import { claimedBy, type Quota, quotaAfter } from "../../src/control/quota/quota.js";
import { QuotaShares } from "../../src/control/quota/shares.js";
import { horizonNames } from "../../src/prediction/forecast/horizons.js";
import type { Draft } from "./draft.js";
import type { LeaderState, QuotaMemory } from "./state.js";

type Of<K extends AdminRequest["kind"]> = Extract<AdminRequest, { kind: K }>;

const pointEveryMs = 10 * 60_000;
const pointsKept = 144;

export function noQuotas(): QuotaMemory {
  const now = {
    term: -1,
    viewSeq: -1,
    sinceSeq: 0,
    fingerprint: "",
    quotas: new Map<string, Quota>(),
    shares: new QuotaShares(0),
  };
  return { ...now, counted: new Map(), isServed: false, past: new Map() };
}

/** The quota state, updated for the current term and view. */
function memoryOf({ quotas: memory, tail: { view }, term }: LeaderState, nowMs: number): QuotaMemory {
  if (memory.term !== term) {
    memory.term = term;
    memory.shares = new QuotaShares(nowMs);
    memory.counted.clear();
    memory.past.clear();
  }
  if (memory.viewSeq === view.seq) return memory;
  memory.viewSeq = view.seq;
  memory.isServed = layoutOf([view]) !== undefined;
  const isUp = (node: NodeId): boolean => view.nodes.get(node)?.state === "up";
  memory.shares.forget(isUp);
  const fingerprint = quotasFingerprint(view);
  if (fingerprint !== memory.fingerprint || ![...memory.counted.keys()].every(isUp)) {
    memory.sinceSeq = view.seq;
    memory.counted.clear();
  }
  if (fingerprint !== memory.fingerprint) {
    memory.fingerprint = fingerprint;
    memory.quotas = new Map(view.quotas);
    memory.shares.retain(memory.quotas);
  }
  return memory;
}

/** Returns undefined except in the first control partition. */
export function answerQuotas(
  state: LeaderState,
  { node, incarnation, viewSeq, quotas: report }: Heartbeat,
  { nowMs, wallMs }: Context,
): HeartbeatAnswer["quotas"] {
  if (state.config.partition !== 0) return undefined;
  const memory = memoryOf(state, nowMs);
  const hasToldAll = state.sessions.get(node)?.hasFullReport === true;
  // An older node reports no counts, so its primaries are left out until they move.
  const hasCounted = report === undefined || (report.isCounted && hasToldAll && viewSeq >= memory.sinceSeq);
  memory.counted.set(node, { isCounted: hasCounted, layout: report?.layout });
  if (report === undefined || memory.quotas.size === 0) return [];
  const isCounted = isAllCounted(memory, state.tail.view);
  if (isCounted) notePast(memory, nowMs, wallMs);
  return memory.shares.answer(node, incarnation, report.groups, memory.quotas, isCounted, nowMs);
}

function isAllCounted({ counted, isServed }: QuotaMemory, { nodes }: ClusterView): boolean {
  const counts = [...nodes.values()].filter(({ state }) => state === "up").map(({ id }) => counted.get(id));
  const layouts = new Set(counts.flatMap((count) => count?.layout ?? []));
  return isServed && layouts.size <= 1 && counts.every((count) => count?.isCounted === true);
}

function notePast({ quotas, shares, past }: QuotaMemory, nowMs: number, wallMs: number): void {
  for (const group of past.keys()) if (!quotas.has(group)) past.delete(group);
  for (const [group, { keys }] of quotas) {
    const known = past.get(group);
    if (keys.length === 0 || wallMs - (known?.rows.at(-1)?.atMs ?? 0) < pointEveryMs) continue;
    const use = shares.useOf(group, nowMs);
    if (use === undefined) continue;
    const kept = known ?? { rows: [], bytes: [] };
    past.set(group, kept);
    for (const field of ["rows", "bytes"] as const) {
      kept[field].push({ atMs: wallMs, used: use[field] });
      if (kept[field].length > pointsKept) kept[field].shift();
    }
  }
}

export function setQuota(draft: Draft, { kind: _, ...change }: Of<"setQuota">): Result<readonly LedgerEvent[]> {
  const quotas = [...draft.view.quotas.values()];
  const known = quotas.find(({ group }) => group === change.group);
  const quota = quotaAfter(known, change);
  if (!quota.ok) return quota;
  const claim = claimedBy(quotas, quota.value);
  if (claim !== undefined)
    return fail(
      "NOT_POSSIBLE",
      `group ${claim.group} is already charged for ${claim.key}; remove it from that quota first`,
    );
  if (known === undefined && quotas.length >= limits.quotas)
    return fail("NOT_POSSIBLE", `there are ${limits.quotas} quotas already; remove one first`);
  return ok([{ kind: "quotaSet", quota: quota.value }]);
}

export function removeQuota(draft: Draft, { group }: Of<"removeQuota">): Result<readonly LedgerEvent[]> {
  const quotas = [...draft.view.quotas.values()];
  if (quotas.some((quota) => quota.group === group)) return ok([{ kind: "quotaRemoved", group }]);
  const others = quotas.slice(0, 10).map((quota) => quota.group);
  return fail(
    "NOT_FOUND",
    `group ${quoted(group)} has no quota; ${others.length === 0 ? "no quotas are set" : `groups with quotas: ${others.join(", ")}`}`,
  );
}

/** Lists each quota with its use and the time when it is expected to be reached. */
export function quotaLines(state: LeaderState, { nowMs, wallMs }: Context): readonly QuotaLine[] {
  const memory = memoryOf(state, nowMs);
  const isCounted = isAllCounted(memory, state.tail.view);
  return [...memory.quotas.values()]
    .sort((a, b) => (a.group < b.group ? -1 : 1))
    .map((quota): QuotaLine => {
      const use = memory.shares.useOf(quota.group, nowMs);
      const past = memory.past.get(quota.group);
      const stored = (field: "rows" | "bytes"): QuotaLine["rows"] => {
        const used = use?.[field] ?? 0;
        const limit = quota[field] ?? null;
        const fullMs = limit === null ? null : fullByGrowth(past?.[field][0], { atMs: wallMs, used }, limit);
        return { limit, used, fullMs };
      };
      return {
        group: quota.group,
        keys: quota.keys,
        perSecond: {
          limit: quota.perSecond ?? null,
          used: Math.round(use?.perSecond ?? 0),
          fullMs: quota.perSecond === undefined ? null : rateFullMs(state, quota.group, quota.perSecond, wallMs),
        },
        rows: stored("rows"),
        bytes: stored("bytes"),
        isSeen: (use?.perSecond ?? 0) > 0 || state.planner.forecastCache.ofGroup(quota.group, 0).length > 0,
        isCounted: quota.keys.length === 0 || (isCounted && use !== undefined),
      };
    });
}

/** When the rate is forecast to reach `limit`, using the shortest horizon that predicts it. */
function rateFullMs({ planner }: LeaderState, group: string, limit: number, wallMs: number): number | null {
  for (const horizon of horizonNames.keys()) {
    const series = planner.forecastCache.ofGroup(group, horizon).map(({ news }) => news);
    const fullMs = fullByForecast(series, planner.slotMs[horizon] ?? 1, wallMs, limit);
    if (fullMs !== null) return fullMs;
  }
  return null;
}
