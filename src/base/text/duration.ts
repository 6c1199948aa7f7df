// Parses and formats durations such as 500ms, 10s, 30 min, 2h, 1h30m and 7 days.

const unitsMs: readonly (readonly [RegExp, number])[] = [
  [/^(?:ms|msecs?|milliseconds?)$/, 1],
  [/^(?:s|secs?|seconds?)$/, 1000],
  [/^(?:m|mins?|minutes?)$/, 60_000],
  [/^(?:h|hrs?|hours?)$/, 3_600_000],
  [/^(?:d|days?)$/, 86_400_000],
];
const part = /(\d+(?:\.\d+)?) ?([a-z]+) ?/g;
const whole = new RegExp(`^(?:${part.source})+$`);

/** Returns milliseconds, or NaN if the text is invalid or has no unit. */
export function readDuration(text: string): number {
  const spelt = text.trim().toLowerCase();
  if (!whole.test(spelt)) return Number.NaN;
  let sumMs = 0;
  for (const [, amount, word = ""] of spelt.matchAll(part))
    sumMs += Number(amount) * (unitsMs.find(([unit]) => unit.test(word))?.[1] ?? Number.NaN);
  return sumMs;
}

/** Formats a duration for display, rounded to a unit that suits its size. */
export function formatDuration(ms: number): string {
  if (ms > 0 && ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120_000) return `${Math.round(ms / 1000)} s`;
  if (ms >= 172_800_000) return `${Math.round(ms / 8_640_000) / 10} days`;
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 360_000) / 10} h`;
}
