// Sends each of the generator's requests to a router as one NATS message, as a client in any language would. Repeated
// requests are encoded once, and repeated rejections decoded once, so that a fraction of a core can flood a cluster.

import { limits } from "../../../../src/base/config/limits.js";
import { isFields } from "../../../../src/base/kernel/fields.js";
import { IdMap } from "../../../../src/base/kernel/id-map.js";
import { packMessage, unpack } from "../../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../../src/base/names/subjects.js";
import type { Doc } from "../dataset.js";
import { type PreparedRequest, SocketClient } from "../socket-client.js";
import { type Caller, type ForeshardAddress, RequestFailure } from "./peer.js";

type Reply = Doc | undefined | RequestFailure;

/** How long past its deadline a request is counted as unanswered. */
const replyGraceMs = 3000;
const maxPrepared = 20_000;
const noReply = new RequestFailure("NO_REPLY", "no router replied");

export async function routerCaller(
  { login, table }: ForeshardAddress,
  deadlineMs: number = limits.defaultDeadlineMs,
): Promise<Caller> {
  const pending = new IdMap<(reply: Reply) => void>();
  const finish = (id: number, reply: Reply): void => {
    pending.get(id)?.(reply);
    pending.delete(id);
  };
  let last = { bytes: Buffer.alloc(0), failure: decode(Buffer.alloc(0)) };
  const client = await SocketClient.open(login, (id, bytes, start, end) => {
    if (end - start === last.bytes.length && last.bytes.compare(bytes, start, end) === 0)
      return finish(id, last.failure);
    const reply = decode(bytes.subarray(start, end));
    if (reply instanceof RequestFailure) last = { bytes: Buffer.from(bytes.subarray(start, end)), failure: reply };
    finish(id, reply);
  });
  let lastId = 0;
  let expiredId = 0;
  const expireUpTo = (id: number): void => {
    while (expiredId < id) finish(++expiredId, noReply);
  };
  const timer = setInterval(() => setTimeout(expireUpTo, deadlineMs + replyGraceMs, lastId).unref(), 250).unref();
  const prepare = (op: string, body: object): PreparedRequest => {
    const subject = login.subjectPrefix ? `${login.subjectPrefix}.${table}.${op}` : subjects.query(table, op);
    return client.prepare(subject, packMessage({ ...body, deadlineMs }));
  };
  const send = (request: PreparedRequest): Promise<Doc | undefined> =>
    new Promise((resolve, reject) => {
      pending.set(++lastId, (reply) => (reply instanceof RequestFailure ? reject(reply) : resolve(reply)));
      client.send(request, lastId);
    });
  const keyed = (op: string) => {
    const prepared = new Map<string, { readonly doc: Doc | undefined; readonly request: PreparedRequest }>();
    return (key: string, doc?: Doc): Promise<Doc | undefined> => {
      const known = prepared.get(key);
      if (known !== undefined && known.doc === doc) return send(known.request);
      const request = prepare(op, doc === undefined ? { key } : { key, doc });
      if (prepared.size < maxPrepared) prepared.set(key, { doc, request });
      return send(request);
    };
  };
  return {
    get: keyed("get"),
    put: keyed("put"),
    range: (query) => send(prepare("scan", query)),
    aggregate: (query) => send(prepare("aggregate", query)),
    async close() {
      clearInterval(timer);
      client.close();
    },
  };
}

function decode(data: Uint8Array): Reply {
  if (data.length === 0) return new RequestFailure("NO_RESPONDERS", "no router is subscribed");
  const reply = unpack(data);
  if (!reply.ok || !isFields(reply.value)) return new RequestFailure("BAD_REPLY", "the reply is not a map");
  const { fault, row } = reply.value;
  if (isFields(fault)) return new RequestFailure(String(fault.code), String(fault.message));
  return isFields(row) && isFields(row.doc) ? row.doc : undefined;
}
