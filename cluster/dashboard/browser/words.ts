// Formats numbers, sizes and times for the page.

import { retimed } from "../times.js";

export function rate(perSecond: number | undefined): string {
  if (perSecond === undefined) return "–";
  if (perSecond >= 100_000) return `${Math.round(perSecond / 1000)}k`;
  if (perSecond >= 10_000) return `${(perSecond / 1000).toFixed(1)}k`;
  return perSecond >= 100 || perSecond === 0 ? perSecond.toFixed(0) : perSecond.toFixed(1);
}

export function percent(share: number | null | undefined): string {
  return share === null || share === undefined ? "–" : `${(share * 100).toFixed(share > 0 && share < 0.1 ? 1 : 0)} %`;
}

const units = ["B", "KiB", "MiB", "GiB", "TiB"] as const;

export function size(bytes: number | undefined): string {
  if (bytes === undefined) return "–";
  let at = 0;
  let amount = bytes;
  while (amount >= 1024 && at < units.length - 1) {
    amount /= 1024;
    at++;
  }
  return `${amount >= 100 || at === 0 ? amount.toFixed(0) : amount.toFixed(1)} ${units[at] ?? ""}`;
}

/** Offset of the cluster's clock from the browser's, which may be wrong. */
let aheadMs = 0;
let isMadeUp = false;

export function setClock(clusterMs: number, madeUp: boolean): void {
  aheadMs = clusterMs - Date.now();
  isMadeUp = madeUp;
}

export function nowMs(): number {
  return Date.now() + aheadMs;
}

/** Local time of day, independent of locale; UTC for a simulated day. */
export function clock(ms: number): string {
  return partsOf(ms).join(":");
}

export function shortClock(ms: number): string {
  return partsOf(ms).slice(0, 2).join(":");
}

function partsOf(ms: number): string[] {
  const at = new Date(ms);
  const parts = isMadeUp
    ? [at.getUTCHours(), at.getUTCMinutes(), at.getUTCSeconds()]
    : [at.getHours(), at.getMinutes(), at.getSeconds()];
  return parts.map((part) => String(part).padStart(2, "0"));
}

/** Formats a time with its distance from now, such as `14:20, in 25 min` or `13:05, 2 h ago`. */
export function moment(ms: number): string {
  const fromNow = ms - nowMs();
  if (Math.abs(fromNow) < 10_000) return "now";
  return `${shortClock(ms)}, ${fromNow > 0 ? `in ${ago(fromNow)}` : `${ago(-fromNow)} ago`}`;
}

/** Converts the times of day in a message from the cluster to local time. */
export function here(text: string, nearMs = nowMs()): string {
  return retimed(text, nearMs, (ms, hasDate) => (hasDate ? `${dateOf(ms)} ${shortClock(ms)}` : shortClock(ms)));
}

function dateOf(ms: number): string {
  const offsetMs = isMadeUp ? 0 : new Date(ms).getTimezoneOffset() * 60_000;
  return new Date(ms - offsetMs).toISOString().slice(0, 10);
}

export function ago(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return `${Math.round(seconds / 3600)} h`;
}
