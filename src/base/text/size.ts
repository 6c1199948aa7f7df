// Parses byte sizes and counts such as `500`, `10k`, `1.5 GB` and `2GiB`.

const written = /^(\d+(?:\.\d+)?)\s*(?:([kmgt])(i?)b?|b)?$/i;
const letters = "kmgt";

/** Returns an integer, or undefined if the text is invalid. */
export function readSize(text: string): number | undefined {
  const [, digits, letter = "", binary = ""] = written.exec(text.trim()) ?? [];
  if (digits === undefined) return undefined;
  const power = letter === "" ? 0 : letters.indexOf(letter.toLowerCase()) + 1;
  const size = Number(digits) * (binary === "" ? 1000 : 1024) ** power;
  return power === 0 && !Number.isInteger(size) ? undefined : Math.round(size);
}
