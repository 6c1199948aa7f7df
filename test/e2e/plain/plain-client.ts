// A client written from docs/reference/protocol.md with the official NATS library. It shares no encoding code with the cluster,
// and validates every JSON message against the published schemas.

import assert from "node:assert/strict";
import { connect, headers, PermissionViolationError } from "@nats-io/transport-node";
import { Packr } from "msgpackr";
import type { Call, Fields } from "../../../cluster/client/call.js";
import { isDataOperation } from "../../../src/api/protocol/data-operations.js";
import { plainCall } from "../../../tools/lab/workload/plain-call.js";
import { schemaError } from "../../scripts/schemas/published.js";

export const contentTypes = ["application/msgpack", "application/json", "application/vnd.foreshard+json"] as const;
export type ContentType = (typeof contentTypes)[number];

export interface PlainClient {
  readonly call: Call;
  /** The last token of each subject that was used. */
  readonly sent: Set<string>;
  close(): Promise<void>;
}

const packr = new Packr({ useRecords: false, int64AsType: "number" });
const deadlineMs = 30_000;
const marker = /^\$+(date|bytes)$/;

function mapFields(value: object, convert: (inner: unknown) => unknown, rename: (name: string) => string): unknown {
  if (Array.isArray(value)) return value.map(convert);
  const entries = Object.entries(value);
  const nameOf = (name: string) => (entries.length === 1 && marker.test(name) ? rename(name) : name);
  return Object.fromEntries(entries.map(([name, inner]) => [nameOf(name), convert(inner)]));
}

function marked(value: unknown): unknown {
  if (value instanceof Date) return { $date: value.toISOString() };
  if (value instanceof Uint8Array) return { $bytes: Buffer.from(value).toString("base64") };
  return typeof value === "object" && value !== null ? mapFields(value, marked, (name) => `$${name}`) : value;
}

function unmarked(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  const isSingle = Object.keys(value).length === 1;
  if (isSingle && "$date" in value) return new Date(String(value.$date));
  if (isSingle && "$bytes" in value) return Buffer.from(String(value.$bytes), "base64");
  return mapFields(value, unmarked, (name) => name.slice(1));
}

export async function openPlainClient(
  url: string,
  { user, pass }: { readonly user: string; readonly pass: string },
  type: ContentType,
): Promise<PlainClient> {
  const nats = await connect({ servers: new URL(url).host, user, pass });
  const sent = new Set<string>();
  const typed = headers();
  typed.set("Content-Type", type);

  async function exchange(subject: string, body: Fields, timeout: number): Promise<unknown> {
    const op = subject.split(".")[3]?.split(":")[0] ?? "";
    sent.add(op);
    if (type === "application/msgpack")
      return packr.unpack(
        Buffer.from((await nats.request(subject, packr.pack(body), { headers: typed, timeout })).data),
      );
    const request = JSON.stringify(marked(body));
    const message = await nats.request(subject, request, { headers: typed, timeout });
    assert.equal(message.headers?.get("Content-Type"), type);
    const reply = message.json<Fields>();
    const file = isDataOperation(op) ? "data.json" : "cluster.json";
    assert.equal(schemaError(file, `${op}Request`, JSON.parse(request)), undefined);
    assert.equal(schemaError(file, "fault" in reply ? "ErrorReply" : `${op}Reply`, reply), undefined);
    return unmarked(reply);
  }

  function refusal(error: unknown): unknown {
    if (!(error instanceof Error && error.cause instanceof PermissionViolationError)) throw error;
    return { fault: { code: "FORBIDDEN", message: error.message } };
  }

  const call = plainCall(async (subject, body, timeoutMs) => ({
    kind: "answer",
    body: await exchange(subject, { deadlineMs, ...body }, Math.max(timeoutMs, 2 * deadlineMs)).catch(refusal),
  }));
  return { call, sent, close: () => nats.close() };
}
