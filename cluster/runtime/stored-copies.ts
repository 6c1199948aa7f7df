// Confirms appends without another round trip. JetStream stores and acknowledges whatever reaches it, so streams
// republish each stored message on `<subject>.stored`, just before the acknowledgement. The writer compares that copy
// with what it sent. Without a matching copy, for whatever reason, it reads the record back.

import type { Msg, Subscription } from "nats";
import { type HeaderLines, statusLine } from "./header-lines.js";
import { headerTextOf } from "./received-message.js";
import type { Transport } from "./transport.js";

const suffix = ".stored";
const maxIdleSubjects = 1024;
/** A server may allow the subscription later, such as after an upgrade. */
const retryDeniedMs = 60_000;

export function copySubject(subject: string): string {
  return subject + suffix;
}

export function isCopySubject(subject: string): boolean {
  return subject.endsWith(suffix);
}

/** The `republish` setting of a stream whose subject has at most one `*`. */
export function republishOf(subject: string): { readonly src: string; readonly dest: string } {
  return { src: subject, dest: copySubject(subject.replace("*", "{{wildcard(1)}}")) };
}

export function isCopyOf(copy: Msg | undefined, headers: HeaderLines, body: Uint8Array, seq: number): boolean {
  if (copy === undefined || Buffer.compare(copy.data, body) !== 0) return false;
  const text = headerTextOf(copy);
  return text.startsWith(statusLine + headers) && text.includes(`\nNats-Sequence: ${seq}\r`);
}

interface Watch {
  subscription: Subscription | undefined;
  subscribedAtMs: number;
  appends: number;
  copy: Msg | undefined;
}

export class StoredCopies {
  private readonly watches = new Map<string, Watch>();

  constructor(private readonly connection: Pick<Transport, "subscribe" | "isUp">) {}

  /** Call before an append, and call `take` once it has ended. */
  expect(subject: string): void {
    const watch = this.watches.get(subject) ?? this.add(subject);
    watch.appends++;
    if (watch.subscription?.isClosed() === false || !this.connection.isUp()) return;
    if (performance.now() - watch.subscribedAtMs < retryDeniedMs) return;
    watch.subscribedAtMs = performance.now();
    watch.subscription = this.connection.subscribe(copySubject(subject), (copy) => {
      // An unexpected copy shows that the subject has another writer now.
      if (watch.appends === 0) this.remove(subject);
      else watch.copy = copy;
    });
  }

  take(subject: string): Msg | undefined {
    const watch = this.watches.get(subject);
    if (watch === undefined) return undefined;
    const { copy } = watch;
    watch.copy = undefined;
    if (--watch.appends === 0 && this.watches.size > maxIdleSubjects) this.removeOldestIdle();
    return copy;
  }

  private add(subject: string): Watch {
    const watch = { subscription: undefined, subscribedAtMs: Number.NEGATIVE_INFINITY, appends: 0, copy: undefined };
    this.watches.set(subject, watch);
    return watch;
  }

  private removeOldestIdle(): void {
    for (const [subject, { appends }] of this.watches) if (appends === 0) return this.remove(subject);
  }

  private remove(subject: string): void {
    this.watches.get(subject)?.subscription?.unsubscribe();
    this.watches.delete(subject);
  }
}
