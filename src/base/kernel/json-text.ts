// Parses external JSON text. The result must be validated by a decoder.

/** Returns undefined for invalid JSON. */
export function valueOfJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
