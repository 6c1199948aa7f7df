// Formats instants for messages, in UTC. The dashboard converts them to local time.

const nearMs = 12 * 3_600_000;

export function timeOfDay(atMs: number): string {
  return `${new Date(atMs).toISOString().slice(11, 16)}Z`;
}

/** A time of day, with its date if that is not obvious. */
export function formatMoment(atMs: number, nowMs: number): string {
  const date = Math.abs(atMs - nowMs) < nearMs ? "" : `${new Date(atMs).toISOString().slice(0, 10)} `;
  return date + timeOfDay(atMs);
}
