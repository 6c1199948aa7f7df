// Converts UTC times of day inside messages to the reader's clock.

const timeOfDay = /\b(?:(\d{4}-\d\d-\d\d) )?([01]\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?Z?(?![:.]?\d)/g;
const dayMs = 86_400_000;

/** `nearMs` is roughly when the text was written; a time without a date resolves to the nearest such instant. */
export function retimed(text: string, nearMs: number, clock: (atMs: number, hasDate: boolean) => string): string {
  return text.replace(timeOfDay, (whole, date: string | undefined, hours: string, minutes: string, seconds = "0") => {
    const ofDayMs = ((Number(hours) * 60 + Number(minutes)) * 60 + Number(seconds)) * 1000;
    const midnightMs = date === undefined ? Math.round((nearMs - ofDayMs) / dayMs) * dayMs : Date.parse(date);
    return Number.isNaN(midnightMs) ? whole : clock(midnightMs + ofDayMs, date !== undefined);
  });
}
