// Reads JSON documents that follow each other in one text, as appending responses to a file leaves them.

import { readJson } from "../../base/text/json.js";
import { type Parsed, parsed, parseError } from "../../base/text/parsed.js";

/** The documents may be separated by white space or commas. */
export function readDocuments(text: string): Parsed<readonly unknown[]> {
  const whole = readJson(text);
  if (whole.ok) return parsed([whole.value]);
  const documents: unknown[] = [];
  for (const piece of piecesOf(text)) {
    const document = readJson(piece);
    if (!document.ok)
      return documents.length === 0 ? whole : parseError(`document ${documents.length + 1}: ${document.why}`);
    documents.push(document.value);
  }
  return parsed(documents);
}

function* piecesOf(text: string): Generator<string> {
  const withoutSeparator = (piece: string): string => piece.replace(/^[\s,]+/, "");
  let [from, depth, isInString] = [0, 0, false];
  for (const { 0: mark, index } of text.matchAll(/\\.|["[\]{}]/g)) {
    if (mark === '"') isInString = !isInString;
    else if (isInString) continue;
    else if (mark === "{" || mark === "[") depth++;
    else if (--depth === 0) {
      yield withoutSeparator(text.slice(from, index + 1));
      from = index + 1;
    }
  }
  const rest = withoutSeparator(text.slice(from));
  if (rest !== "") yield rest;
}
