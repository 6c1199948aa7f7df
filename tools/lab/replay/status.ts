// Formats a replay's progress line: latency, errors and planned moves.

import { windowMs } from "./meter.js";
import type { Snapshot } from "./trial.js";

export function statusLine(name: string, { elapsedMs, meter, moves, plan, running }: Snapshot): string {
  const last = meter.window(Math.max(0, Math.floor(elapsedMs / windowMs) - 3));
  const what = last.isViolated ? `${last.refused + last.failed} rejected, p99 ${last.p99Ms.toFixed(0)} ms` : "calm";
  const trusted = (plan?.series ?? 0) - (plan?.doubted?.length ?? 0);
  const planned = (plan?.actions ?? []).map(({ fragment, from, to = "", startMs }) => {
    const waits = Math.max(0, startMs - (plan?.atMs ?? 0)) / 1000;
    return `${fragment} ${from}→${to} ${waits > 0 ? `in ${waits.toFixed(0)} s` : "now"}`;
  });
  const risks = (plan?.risks ?? []).map(({ node, before }) => `${node} ${Math.max(0, ...before).toFixed(2)}`);
  const summary =
    plan?.silence ?? `${trusted} of ${plan?.series ?? 0} forecasts trusted; risk ${risks.join(" ") || "none"}`;
  return `  ${name} ${(elapsedMs / 1000).toFixed(0).padStart(4)} s  ${String(last.queries).padStart(4)}/s ${what}; ${running} nodes; ${moves.length} moves; ${summary}${planned.length > 0 ? `; planned ${planned.join(", ")}` : ""}`;
}
