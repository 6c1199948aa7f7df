// Delivers messages from the frame reader to a connection's subscriptions, bypassing the NATS library.

import type { Msg, NatsConnection, Subscription } from "nats";
import type { Frame } from "./frame-reader.js";
import { ReceivedMessage } from "./received-message.js";

interface Receiver {
  readonly subscription: Subscription;
  readonly take: (msg: Msg) => void;
  /** The subject of the last message. Reusing the string also reuses its hash in later lookups. */
  subject: string;
}

export class Receivers {
  private readonly bySid = new Map<number, Receiver>();

  constructor(private readonly nats: Pick<NatsConnection, "publish">) {}

  add(subscription: Subscription, take: (msg: Msg) => void): void {
    const sid = subscription.getID();
    const remove = (): void => void this.bySid.delete(sid);
    this.bySid.set(sid, { subscription, take, subject: "" });
    subscription.closed.then(remove, remove);
  }

  /** Returns false if the subscription is unknown here. */
  deliver(frame: Readonly<Frame>): boolean {
    const receiver = this.bySid.get(frame.sid);
    if (receiver === undefined || receiver.subscription.isClosed()) return false;
    if (!hasSubject(frame, receiver.subject))
      receiver.subject = frame.bytes.toString(undefined, frame.subjectStart, frame.subjectEnd);
    receiver.take(new ReceivedMessage(this.nats, receiver.subject, frame));
    return true;
  }
}

/** False for a subject that is not ASCII. */
function hasSubject({ bytes, subjectStart, subjectEnd }: Frame, subject: string): boolean {
  if (subject.length !== subjectEnd - subjectStart) return false;
  for (let at = subject.length - 1; at >= 0; at--) {
    const byte = bytes[subjectStart + at] as number;
    if (byte > 0x7f || byte !== subject.charCodeAt(at)) return false;
  }
  return true;
}
