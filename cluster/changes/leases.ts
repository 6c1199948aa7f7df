// Runs each publication on one supervisor.
//
// A supervisor holds a publication's lease for as long as it answers on the lease's subject. The others probe that
// subject and take over if nobody answers. Holders announce themselves, and if there are two, the one with the greater
// id gives up the lease. Until then, the expected-sequence check on each append prevents conflicting writes.

import { randomUUID } from "node:crypto";
import type { StreamInfo, Subscription } from "nats";
import type { Connection } from "../runtime/connection.js";
import { publicationId } from "./jetstream.js";
import type { Publisher, PublisherStatus } from "./publisher.js";

interface Lease {
  readonly publisher: Publisher;
  readonly subscription: Subscription;
}

const probeTimeoutMs = 2000;
/** The holder id announced to revoke a lease. It sorts before every supervisor's id, so any holder gives way. */
const revocation = "!";

export class PublisherLeases {
  private readonly id = randomUUID();
  /** The leases that this supervisor holds, by subject. */
  private readonly held = new Map<string, Lease>();
  private isClosed = false;

  constructor(private readonly connection: Connection) {}

  /** Renews the lease, or takes it if it is free. `prepare` returns the function that starts the publisher. */
  async acquire(info: StreamInfo, prepare: () => Promise<() => Publisher>): Promise<void> {
    const subject = subjectOf(info);
    if (!this.held.has(subject)) {
      if ((await this.status(info)) !== undefined || this.isClosed) return;
      const start = await prepare();
      if (this.isClosed || this.held.has(subject)) return;
      const publisher = start();
      const subscription = this.connection.subscribe(subject, (message) => {
        if (message.data.length === 0) message.respond(JSON.stringify(publisher.status()));
        else if (message.string() < this.id) void this.release(subject);
      });
      this.held.set(subject, { publisher, subscription });
    }
    this.connection.nats.publish(subject, this.id);
  }

  /** The status of the holder's publisher; undefined if nobody holds the lease. */
  async status(info: StreamInfo): Promise<PublisherStatus | undefined> {
    const own = this.held.get(subjectOf(info));
    if (own !== undefined) return own.publisher.status();
    const answer = await this.connection.nats
      .request(subjectOf(info), "", { timeout: probeTimeoutMs })
      .catch(() => undefined);
    return answer?.json<PublisherStatus>();
  }

  /** Stops the publisher, wherever it runs. */
  revoke(info: StreamInfo): Promise<void> {
    this.connection.nats.publish(subjectOf(info), revocation);
    return this.release(subjectOf(info));
  }

  /** Releases the leases of streams that `list` does not return. Leases acquired while `list` runs are kept. */
  async retain(list: () => Promise<Map<string, StreamInfo>>): Promise<Map<string, StreamInfo>> {
    const obsolete = new Set(this.held.keys());
    const streams = await list();
    for (const info of streams.values()) obsolete.delete(subjectOf(info));
    await Promise.all([...obsolete].map((subject) => this.release(subject)));
    return streams;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    await Promise.all([...this.held.keys()].map((subject) => this.release(subject)));
  }

  private async release(subject: string): Promise<void> {
    const lease = this.held.get(subject);
    this.held.delete(subject);
    lease?.subscription.unsubscribe();
    await lease?.publisher.stop();
  }
}

function subjectOf(info: StreamInfo): string {
  return `foreshard.publisher.${publicationId(info)}`;
}
