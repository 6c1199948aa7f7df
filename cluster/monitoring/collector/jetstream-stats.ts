// Polls JetStream statistics: the account's storage and API calls, and the size of each stream.
// - Polls at most once per `jetStreamFreshMs`, through `$JS.API`, which works with any NATS deployment.
// - If there is no reply, the previous values are kept.

import { type Fields, fieldsOf } from "../../../src/base/kernel/fields.js";
import type { Inbox } from "../../runtime/inbox.js";
import { callApiLater, numberOf, stringOf } from "../../runtime/jetstream.js";
import { collectorTuning } from "../tuning.js";

export interface StreamStats {
  readonly name: string;
  readonly messages: number;
  readonly bytes: number;
  /** When the oldest message was stored. */
  readonly firstMs: number;
  readonly consumers: number;
  /** Number of replicas that lag behind the stream leader. */
  readonly laggingCopies: number;
}

export interface JetStreamStats {
  readonly storageBytes: number;
  readonly streams: readonly StreamStats[];
  readonly consumers: number;
  readonly apiCalls: number;
  readonly apiErrors: number;
}

const maxPages = 16;

export interface JetStreamPoller {
  refresh(): Promise<void>;
  /** Undefined: JetStream has not answered yet. */
  figures(): JetStreamStats | undefined;
}

export function pollJetStream(inbox: Inbox): JetStreamPoller {
  let figures: JetStreamStats | undefined;
  let atMs = Number.NEGATIVE_INFINITY;
  let round: Promise<void> | undefined;

  async function call(name: string, body: object | undefined): Promise<Fields | undefined> {
    const answer = await callApiLater(inbox, name, body, collectorTuning.requestTimeoutMs);
    return answer.kind === "ok" ? answer.body : undefined;
  }
  async function streams(): Promise<StreamStats[]> {
    const found: StreamStats[] = [];
    for (let page = 0; page < maxPages; page++) {
      const answer = await call("STREAM.LIST", { offset: found.length });
      const list = Array.isArray(answer?.streams) ? answer.streams : [];
      found.push(...list.map(streamStats));
      if (list.length === 0 || found.length >= numberOf(answer?.total)) break;
    }
    return found.filter(({ name }) => name.startsWith("FORESHARD_"));
  }
  async function run(): Promise<void> {
    const account = await call("INFO", undefined);
    if (account === undefined) return;
    const api = fieldsOf(account.api);
    const found = await streams();
    figures = {
      storageBytes: numberOf(account.storage),
      streams: found,
      consumers: numberOf(account.consumers),
      apiCalls: numberOf(api.total),
      apiErrors: numberOf(api.errors),
    };
    atMs = performance.now();
  }

  return {
    refresh() {
      if (round === undefined && performance.now() - atMs < collectorTuning.jetStreamFreshMs) return Promise.resolve();
      round ??= run().finally(() => {
        round = undefined;
      });
      return round;
    },
    figures: () => figures,
  };
}

function streamStats(given: unknown): StreamStats {
  const { config, state, cluster } = fieldsOf(given);
  const { messages, bytes, consumer_count, first_ts } = fieldsOf(state);
  const copies = fieldsOf(cluster).replicas;
  const lagging = Array.isArray(copies) ? copies.filter((copy: unknown) => fieldsOf(copy).current !== true).length : 0;
  return {
    name: stringOf(fieldsOf(config).name),
    messages: numberOf(messages),
    bytes: numberOf(bytes),
    firstMs: Date.parse(stringOf(first_ts)),
    consumers: numberOf(consumer_count),
    laggingCopies: lagging,
  };
}
