// Quotes external text for use in a message, truncating it if necessary.

const maxLength = 80;

export function quoted(text: string): string {
  return JSON.stringify(text.length > maxLength ? `${text.slice(0, maxLength)}…` : text);
}
