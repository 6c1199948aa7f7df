// Formats the quota usage of client groups for the page.

import type { QuotaLine } from "../../src/api/protocol/admin.js";

const units = { perSecond: "operations/s", rows: "rows", bytes: "bytes" } as const;
const maxLines = 10;

/** Returns one line for each of the most heavily used quotas. */
export function quotaLines(quotas: readonly QuotaLine[]): readonly string[] {
  const left = quotas.length - maxLines;
  const rest = left > 0 ? [`${left} more: foreshard quota list`] : [];
  const lines = [...quotas]
    .sort((a, b) => fullness(b) - fullness(a))
    .slice(0, maxLines)
    .map((quota) => {
      const uses = (["perSecond", "rows", "bytes"] as const).flatMap((field) => {
        const { limit, used, fullMs } = quota[field];
        if (limit === null) return [];
        const share = `${used} of ${limit} ${units[field]} (${Math.round((used / limit) * 100)} %)`;
        return used >= limit || fullMs === null
          ? [share]
          : [`${share}, full ${new Date(fullMs).toISOString().slice(0, 16)}`];
      });
      return `${quota.group}: ${uses.length === 0 ? `${quota.rows.used} rows, no limit` : uses.join("; ")}`;
    });
  return [...lines, ...rest];
}

function fullness({ perSecond, rows, bytes }: QuotaLine): number {
  return Math.max(...[perSecond, rows, bytes].map(({ limit, used }) => (limit === null ? 0 : used / limit)));
}
