// What requests, replies and stream readers need from a connection. `connection.ts` implements it with NATS.
// - Messages that are published on one transport keep their order. Any of them may be lost in a disconnect.
// - Subscriptions survive reconnects, and may be ended at any time, even after the transport has closed.

import type { Msg, Subscription } from "nats";
import type { Boundary } from "../platform/boundary.js";
import type { HeaderLines } from "./header-lines.js";

/** A permission violation reported by the server. */
export interface Denied {
  /** `publish` or `subscription`. */
  readonly operation: string;
  readonly subject: string;
}

export interface Transport {
  readonly boundary: Boundary;
  readonly inboxPrefix: string;
  /** Members of one `queue` share the messages. Exceptions from `take` go to `boundary`. */
  subscribe(subject: string, take: (msg: Msg) => void, queue?: string): Subscription;
  /** The payload may be overwritten afterwards. Throws if the message is too large or the transport has closed. */
  publish(subject: string, payload?: Uint8Array, reply?: string, headers?: HeaderLines): void;
  /** The largest payload that leaves room for headers within the server's limit. */
  maxBodyBytes(): number;
  isUp(): boolean;
  /** Calls `listener` on every disconnect and reconnect. Returns an unsubscribe function. */
  onChange(listener: (up: boolean) => void): () => void;
  /** Reports asynchronous server errors, such as a denied publish or a slow consumer. */
  onError(listener: (what: string, denied: Denied | undefined) => void): () => void;
}
