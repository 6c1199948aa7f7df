// Holds delivered log records outside the actors' queue, so that a follower that is far behind delays neither
// heartbeats nor the requests for its own primaries. Records and notifications keep their order.

import type { ActorId, WorldMessage } from "../../src/base/kernel/effect.js";

interface Delivery {
  readonly actor: ActorId;
  readonly message: WorldMessage;
}

/** Above this size, the streams get backpressure. */
const fullBytes = 4 * 1024 * 1024;
const overheadBytes = 256;

export class LogBacklog {
  private incoming: Delivery[] = [];
  /** The next deliveries in reverse order, so that the oldest can be popped. */
  private outgoing: Delivery[] = [];
  private bytes = 0;

  get isEmpty(): boolean {
    return this.bytes === 0;
  }

  get isFull(): boolean {
    return this.bytes > fullBytes;
  }

  add(actor: ActorId, message: WorldMessage): void {
    this.incoming.push({ actor, message });
    this.bytes += sizeOf(message);
  }

  take(): Delivery | undefined {
    if (this.outgoing.length === 0) [this.outgoing, this.incoming] = [this.incoming.reverse(), this.outgoing];
    const next = this.outgoing.pop();
    if (next !== undefined) this.bytes -= sizeOf(next.message);
    return next;
  }
}

function sizeOf(message: WorldMessage): number {
  return overheadBytes + (message.kind === "followed" ? message.record.bytes.length : 0);
}
