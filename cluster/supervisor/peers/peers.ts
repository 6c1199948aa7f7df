// Messages between the supervisors of a cluster, as JSON.
// - They travel under the inbox prefix of the supervisors' NATS user. Every generated configuration lets that user
//   publish and subscribe there, including those of earlier releases.
// - A supervisor reaches itself without NATS.
// - Delivery is not guaranteed. A caller that needs it repeats an idempotent request.

import { randomBytes } from "node:crypto";
import { createInbox, type Msg } from "nats";
import { valueOfJson } from "../../../src/base/kernel/json-text.js";
import type { Connection } from "../../runtime/connection.js";

export interface Peers {
  /** Identifies this run of this supervisor. */
  readonly id: string;
  on(topic: string, handle: (body: unknown) => unknown): void;
  /** Resolves with undefined if that supervisor does not reply in time. */
  ask(id: string, topic: string, body: object, timeoutMs: number): Promise<unknown>;
  /** Asks every supervisor, including this one. Replies are collected until the returned function is called. */
  askAll(topic: string, take: (reply: unknown) => void): () => void;
  /** Notifies the other supervisors. */
  tell(topic: string, body: object): void;
  close(): void;
}

const everybody = "all";

export function openPeers(connection: Connection): Peers {
  const id = randomBytes(8).toString("hex");
  const base = `${connection.inboxPrefix}.supervisors`;
  const handlers = new Map<string, (body: unknown) => unknown>();

  async function handle(topic: string, body: unknown): Promise<unknown> {
    try {
      return await handlers.get(topic)?.(body);
    } catch (error) {
      connection.boundary.report(`a supervisor's ${topic} request`, error);
      return undefined;
    }
  }
  function publish(subject: string, body: unknown, reply = ""): void {
    if (connection.isUp()) connection.publish(subject, Buffer.from(JSON.stringify(body)), reply);
  }
  async function receive(msg: Msg): Promise<void> {
    const [from, topic = ""] = msg.subject.split(".").slice(-2);
    if (from === id) return;
    const { reply = "" } = msg;
    const answer = await handle(topic, valueOfJson(msg.string()));
    if (answer !== undefined && reply.startsWith(`${connection.inboxPrefix}.`)) publish(reply, answer);
  }
  function request(to: string, topic: string, body: object, take: (reply: unknown) => void): () => void {
    if (!connection.isUp()) return () => undefined;
    const inbox = createInbox(connection.inboxPrefix);
    // An empty message says that nobody subscribes.
    const replies = connection.subscribe(inbox, (msg) => msg.data.length > 0 && take(valueOfJson(msg.string())));
    publish(`${base}.${to}.${id}.${topic}`, body, inbox);
    return () => replies.unsubscribe();
  }

  const subscriptions = [id, everybody].map((to) =>
    connection.subscribe(`${base}.${to}.*.*`, (msg) => void receive(msg)),
  );
  return {
    id,
    on: (topic, handler) => void handlers.set(topic, handler),
    ask(to, topic, body, timeoutMs) {
      if (to === id) return handle(topic, body);
      return new Promise((resolve) => {
        const end = (reply?: unknown): void => {
          clearTimeout(timer);
          stop();
          resolve(reply);
        };
        const timer = setTimeout(end, timeoutMs).unref();
        const stop = request(to, topic, body, end);
      });
    },
    askAll(topic, take) {
      void handle(topic, {}).then(take);
      return request(everybody, topic, {}, take);
    },
    tell: (topic, body) => publish(`${base}.${everybody}.${id}.${topic}`, body),
    close() {
      handlers.clear();
      for (const subscription of subscriptions) subscription.unsubscribe();
    },
  };
}
