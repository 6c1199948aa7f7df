// Encodes and sends replies. One that is too large or cannot be encoded becomes a fault; it must not crash the replying
// actor.

import { fault, isFaultCode, retryOf } from "../../src/base/kernel/fault.js";
import { isFields } from "../../src/base/kernel/fields.js";
import { type BodyEncoding, contentType, encodeAnswer, encodeBody, exactJsonType, jsonType } from "./body.js";
import { checksumLine } from "./checksum.js";
import { type HeaderLines, headerLine } from "./header-lines.js";
import { tagReply } from "./reply-tag.js";
import type { ReturnAddress } from "./return-address.js";
import type { Transport } from "./transport.js";

interface EncodedReply {
  readonly bytes: Uint8Array;
  readonly headers: HeaderLines;
}

const successHeaders = {
  msgpack: "",
  json: headerLine(contentType, jsonType),
  exactJson: headerLine(contentType, exactJsonType),
};

export class Replies {
  /** How many replies did not fit into a message. */
  tooLarge = 0;
  /** Caches the encoding of frozen replies, which are constants such as the rejections of an overloaded router. */
  private readonly constants = {
    msgpack: new WeakMap<object, EncodedReply>(),
    json: new WeakMap<object, EncodedReply>(),
    exactJson: new WeakMap<object, EncodedReply>(),
  };

  constructor(private readonly transport: Transport) {}

  send({ subject, form, tag, checksumContext }: ReturnAddress, body: unknown): void {
    const encoded = this.encode(body, form);
    const checksum = checksumContext === undefined ? "" : checksumLine(encoded.bytes, checksumContext);
    this.transport.publish(subject, encoded.bytes, "", tagReply(subject, tag, checksum + encoded.headers));
  }

  private encode(body: unknown, form: BodyEncoding): EncodedReply {
    const isConstant = typeof body === "object" && body !== null && Object.isFrozen(body);
    const cached = isConstant ? this.constants[form].get(body) : undefined;
    if (cached !== undefined) return cached;
    const bytes = this.encodeWithinLimit(body, form);
    const named = headersOf(body, form);
    if (isConstant) this.constants[form].set(body, { bytes: Uint8Array.from(bytes), headers: named });
    return { bytes, headers: named };
  }

  private encodeWithinLimit(body: unknown, form: BodyEncoding): Uint8Array {
    const bytes = this.encodeOrFault(body, form);
    if (bytes.length <= this.transport.maxBodyBytes()) return bytes;
    this.tooLarge++;
    // A write that was applied must not look rejected.
    if (isFields(body) && (("version" in body && "doc" in body) || "versions" in body)) {
      const note =
        "the write was applied, but its documents do not fit into one message; repeat it with the same requestId in msgpack, or without returnDoc";
      return encodeBody({ fault: fault("UNKNOWN_OUTCOME", note) }, form);
    }
    const why = `the reply of ${bytes.length} bytes does not fit into one message; reduce limit, select fewer fields, or use msgpack instead of JSON`;
    return encodeBody({ fault: fault("TOO_LARGE", why) }, form);
  }

  /** An unencodable value is a bug. It becomes an INTERNAL fault instead of crashing the replying actor. */
  private encodeOrFault(body: unknown, form: BodyEncoding): Uint8Array {
    try {
      return encodeAnswer(body, form);
    } catch (error) {
      this.transport.boundary.report("encoding a reply", error);
      return encodeBody({ fault: fault("INTERNAL", `the reply cannot be encoded as ${form}`) }, form);
    }
  }
}

/** NATS micro services use numeric status codes; the fault code is in the body. */
const statusOf = { no: 400, yes: 503, ask: 504 } as const;

/** Sets Content-Type for JSON, and the NATS micro service error headers for a fault. */
function headersOf(body: unknown, form: BodyEncoding): HeaderLines {
  const refused = typeof body === "object" && body !== null && "fault" in body ? faultIn(body.fault) : undefined;
  if (refused === undefined) return successHeaders[form];
  const status = isFaultCode(refused.code) ? statusOf[retryOf(refused.code)] : 500;
  const text = `${refused.code}: ${refused.message}`.replace(/[^\x20-\x7e]/g, "?").trim();
  return successHeaders[form] + headerLine("Nats-Service-Error-Code", status) + headerLine("Nats-Service-Error", text);
}

function faultIn(value: unknown): { readonly code: string; readonly message: string } | undefined {
  if (typeof value !== "object" || value === null || !("code" in value) || !("message" in value)) return undefined;
  return { code: String(value.code), message: String(value.message) };
}
