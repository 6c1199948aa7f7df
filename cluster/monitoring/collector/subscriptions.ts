// Subscribes to load samples, forecasts, heartbeats, lease renewals and move events.
// - Subscriptions are passive and cause no extra work in the cluster.
// - Damaged and undecodable messages are counted and skipped.

import type { Msg } from "nats";
import { decodeHeartbeat, type Heartbeat, isRenewal, type Renewal } from "../../../src/api/protocol/control.js";
import type { ForecastNews } from "../../../src/api/protocol/forecast.js";
import { decodeNews } from "../../../src/api/protocol/forecast-codec.js";
import type { Result } from "../../../src/base/kernel/fault.js";
import { unpack } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { decodeSample, type Sample } from "../../../src/prediction/load/sample.js";
import { isDamaged } from "../../runtime/checksum.js";
import type { Connection } from "../../runtime/connection.js";

export interface Listener {
  sample(sample: Sample): void;
  news(news: ForecastNews): void;
  heartbeat(heartbeat: Heartbeat | Renewal): void;
  /** The leader of a partition renewed its lease. */
  lease(partition: number): void;
  /** Receives the ledger event when a move starts, advances or ends. */
  move(event: Readonly<Record<string, unknown>>): void;
}

export interface Subscriptions {
  /** Messages that could not be read. */
  unreadable(): number;
  close(): void;
}

export function openSubscriptions(connection: Connection, listener: Listener): Subscriptions {
  let unreadable = 0;

  function hear(subject: string, take: (msg: Msg) => boolean): () => void {
    const subscription = connection.subscribe(subject, (msg) => {
      // Only the subject of a lease renewal is used.
      if ((subject !== subjects.leases && isDamaged(msg)) || !take(msg)) unreadable++;
    });
    return () => subscription.unsubscribe();
  }
  function give<T>(decoded: Result<T>, to: (value: T) => void): boolean {
    if (decoded.ok) to(decoded.value);
    return decoded.ok;
  }
  function body<T>({ data }: Msg, decode: (given: unknown) => Result<T>): Result<T> {
    const unpacked = unpack(data);
    return unpacked.ok ? decode(unpacked.value) : unpacked;
  }
  const beat = (msg: Msg): boolean => give(body(msg, heartbeatIn), listener.heartbeat);

  const closers = [
    hear(subjects.loads, ({ data }) => give(decodeSample(data), listener.sample)),
    hear(subjects.forecasts, (msg) => give(body(msg, decodeNews), listener.news)),
    hear(subjects.heartbeats, beat),
    hear(subjects.heartbeatsTo, beat),
    hear(subjects.leases, ({ subject }) => {
      if (subject !== subjects.clusterVersion) listener.lease(Number(subject.slice(subject.lastIndexOf(".") + 1)));
      return true;
    }),
    hear(subjects.moveEvents, (msg) => give(body(msg, recordIn), listener.move)),
  ];
  return {
    unreadable: () => unreadable,
    close() {
      if (!connection.nats.isClosed()) for (const close of closers) close();
    },
  };
}

function heartbeatIn(given: unknown): Result<Heartbeat | Renewal> {
  return isRenewal(given) ? { ok: true, value: given } : decodeHeartbeat(given);
}

function recordIn(given: unknown): Result<Readonly<Record<string, unknown>>> {
  if (typeof given === "object" && given !== null && !Array.isArray(given)) return { ok: true, value: { ...given } };
  return { ok: false, fault: { code: "UNDECODABLE", message: "not an event" } };
}
