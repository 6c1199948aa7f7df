// Builds the messages of a publication and finds a row's last one.

import { createHash } from "node:crypto";
import { changeNote, changeSubject, changeSubjects } from "../../src/api/protocol/change-subjects.js";
import { toExactJson, toJson } from "../../src/data/query/json.js";
import type { Change, Key } from "../client/index.js";
import { bigAsText } from "../runtime/body.js";
import type { ChangeStream, StreamMessage } from "./change-stream.js";

/** A row in its JSON form. `doc` is null after a deletion and undefined if it was too large to publish. */
export interface PublishedRow {
  readonly version: number;
  readonly doc?: unknown;
}

export interface BeforeImage {
  readonly before?: unknown;
  readonly beforeUnknown?: true;
}

const maxNameLength = 64;
const maxSearchedMessages = 256;

/** A message that exceeds `maxBodyBytes` loses its before image first, and then its document. */
export function changeMessage(
  table: string,
  { key, version, doc }: Change<object>,
  image: BeforeImage,
  maxBodyBytes: number,
): StreamMessage {
  const head = { table, key: toJson(key), version };
  const row = { ...head, doc: toJson(doc) };
  const fits = (text: string): boolean => Buffer.byteLength(text) <= maxBodyBytes;
  let body = stringify({ ...row, ...image });
  if (image.before !== undefined && !fits(body)) body = stringify({ ...row, beforeUnknown: true });
  if (!fits(body)) body = stringify({ ...head, note: "tooLarge" });
  return { subject: changeSubject(table, key), id: `${version}.${rowName(table, key)}`, body };
}

export function noteMessage(
  table: string,
  note: "begin" | "ready" | "lost",
  afterSeq: number,
  fields: object = {},
): StreamMessage {
  return { subject: changeNote(table, note), id: `${note} ${afterSeq}`, body: stringify({ note, ...fields }) };
}

/** Returns a unique name for the row, even if its key shares a subject with another key, as 1 and "1" do. */
export function rowName(table: string, key: Key): string {
  return typeof key === "string" ? subjectName(table, key) : `#${digest(stringify(toExactJson(key)))}`;
}

/** The row's last message after `afterSeq`. */
export async function lastPublished(
  stream: ChangeStream,
  table: string,
  key: Key,
  afterSeq: number,
): Promise<PublishedRow | "absent" | "unknown"> {
  const subject = changeSubject(table, key);
  const last = await stream.last(subject);
  if (last === undefined || last.seq <= afterSeq) return "absent";
  let found = rowIn(last, table, key);
  if (found !== undefined) return found;
  // Another key shares the subject, and a stream can only be searched forwards.
  for (let count = 0, seq = afterSeq; count < maxSearchedMessages; count++) {
    const message = await stream.next(subject, seq);
    if (message === undefined) return found ?? "absent";
    found = rowIn(message, table, key) ?? found;
    seq = message.seq;
  }
  return "unknown";
}

/** Decodes the row in a message. Returns undefined if the message is about another key. */
function rowIn({ id, body }: StreamMessage, table: string, key: Key): PublishedRow | undefined {
  const row: PublishedRow & { readonly key: unknown } = JSON.parse(body);
  const keyJson = stringify(row.key);
  if (keyJson !== stringify(toJson(key))) return undefined;
  // JSON does not distinguish a date key from a string key, so compare the message id too. Version 0.2 derived every id
  // from the subject.
  if (id === `${row.version}.${rowName(table, key)}`) return row;
  return id === `${row.version}.${subjectName(table, key)}` && keyJson === stringify(toExactJson(key))
    ? row
    : undefined;
}

function subjectName(table: string, key: Key): string {
  const name = changeSubject(table, key).slice(changeSubjects(table).length - 1);
  return name.length <= maxNameLength ? name : digest(name);
}

function digest(text: string): string {
  return createHash("sha1").update(text).digest("base64url");
}

/** The replacer is slow, and only needed for integers beyond 2^53. */
function stringify(value: unknown): string {
  try {
    return JSON.stringify(value);
  } catch {
    return JSON.stringify(value, bigAsText);
  }
}
