// Schedules the actors of one host and manages their mailboxes and outboxes. The kernel is synchronous and performs no
// I/O, so it runs both in production and in the simulator.
// - One message is processed at a time, and its effects are executed before the next.
// - Requests beyond the mailbox limit are rejected with OVERLOADED. Other messages are always accepted, because each
// results from an admitted request or from the actor's own effect.
// - A message goes to the actor that had the id when it was enqueued, never to a successor with the same id.
// - An actor that throws is stopped. Its parent receives `childFailed`; without a parent, the runtime is notified.

import type { Context, Message } from "./context.js";
import type { Actor, ActorId, Effect, ReplyTo, Request, Ticket, WorldMessage } from "./effect.js";
import { type Fault, fault } from "./fault.js";
import { IdMap } from "./id-map.js";
import type { Random } from "./random.js";
import { RejectionLimiter, rejectedEvent } from "./rejected.js";

/** The runtime, which performs I/O for the kernel and returns results through `deliver`. */
export interface World {
  nowMs(): number;
  wallMs(): number;
  /** Executes all effects except `tell`, `settle`, `spawn`, `stop` and held replies. */
  perform(actor: ActorId, effect: Outward): void;
  /** Sends a reply now. */
  reply(to: ReplyTo, body: unknown): void;
  /** Cancels the timers and subscriptions of a stopped actor. */
  forget(actor: ActorId): void;
  /** Called when a top-level actor throws an exception. */
  crashed(actor: ActorId, error: unknown): void;
  /** Signals that messages are queued, so the runtime should call `run` soon. */
  scheduled(): void;
}

export type Outward = Exclude<Effect, { kind: "tell" | "reply" | "settle" | "spawn" | "stop" }>;

interface Held {
  readonly to: ReplyTo;
  readonly body: unknown;
}

interface Slot {
  readonly actor: Actor<Message>;
  readonly parent: ActorId | undefined;
  readonly random: Random;
  /** Replies that are withheld until their result is durable (I1), by correlation id. */
  readonly held: IdMap<Held[]>;
  waiting: number;
  hasChildren: boolean;
  isStopped: boolean;
}

interface Envelope {
  readonly to: ActorId;
  readonly slot: Slot;
  readonly message: Message;
  readonly bounded: boolean;
  readonly urgent?: boolean;
}

/** A parent that calls into a child within its own step sends this to itself if the child throws. */
export function childFailed(id: ActorId, error: unknown): WorldMessage {
  return { kind: "childFailed", id, error: error instanceof Error ? (error.stack ?? error.message) : String(error) };
}

export class Kernel {
  private readonly slots = new Map<ActorId, Slot>();
  private queue: (Envelope | undefined)[] = [];
  private head = 0;
  private refused = 0;
  private readonly rejections = new RejectionLimiter();

  constructor(
    private readonly world: World,
    private readonly random: Random,
  ) {}

  /** Adds an actor. Throws if the id is already in use. */
  spawn(id: ActorId, actor: Actor, parent?: ActorId): void {
    if (this.slots.has(id)) throw new Error(`actor ${id} exists`);
    this.slots.set(id, {
      actor: actor as Actor<Message>,
      parent,
      random: this.random.fork(id),
      held: new IdMap(),
      waiting: 0,
      hasChildren: false,
      isStopped: false,
    });
    const above = parent === undefined ? undefined : this.slots.get(parent);
    if (above !== undefined) above.hasChildren = true;
  }

  has(id: ActorId): boolean {
    return this.slots.has(id);
  }

  actorIds(): ActorId[] {
    return [...this.slots.keys()];
  }

  /** Enqueues an I/O result or a start message. It is dropped if the actor has stopped. */
  deliver(to: ActorId, message: WorldMessage | Message): void {
    const slot = this.slots.get(to);
    if (slot !== undefined) this.enqueue({ to, slot, message, bounded: false });
  }

  /** Like `deliver`, but ahead of all queued messages except earlier urgent ones. */
  deliverUrgent(to: ActorId, message: WorldMessage): void {
    const slot = this.slots.get(to);
    if (slot === undefined) return;
    let at = this.head;
    while (this.queue[at]?.urgent === true) at++;
    this.queue.splice(at, 0, { to, slot, message, bounded: false, urgent: true });
    if (this.queue.length - this.head === 1) this.world.scheduled();
  }

  /** Enqueues a request, or rejects it at once if the actor does not exist or its mailbox is full. */
  request(to: ActorId, request: Request): void {
    const slot = this.slots.get(to);
    if (slot === undefined) return this.deny(to, request);
    if (slot.waiting >= slot.actor.mailboxLimit) {
      this.refused++;
      this.world.reply(request.from, {
        fault: fault("OVERLOADED", "too many requests are waiting; try again later", { retryAfterMs: 50 }),
      });
      return;
    }
    slot.waiting++;
    this.enqueue({ to, slot, message: request, bounded: true });
  }

  /** Messages waiting over all mailboxes, and requests refused since the start. */
  load(): { readonly waiting: number; readonly refused: number; readonly actors: number } {
    return { waiting: this.queue.length - this.head, refused: this.refused, actors: this.slots.size };
  }

  /** Processes up to `budget` messages and returns the number still queued. */
  run(budget: number): number {
    for (let done = 0; done < budget && this.head < this.queue.length; done++) {
      const envelope = this.queue[this.head] as Envelope;
      // A busy host's queue is rarely empty, and each message may hold a whole chunk from the socket.
      this.queue[this.head++] = undefined;
      this.stepOne(envelope);
    }
    if (this.head === this.queue.length) {
      this.queue = [];
      this.head = 0;
    } else if (this.head > 4096) {
      this.queue = this.queue.slice(this.head);
      this.head = 0;
    }
    return this.queue.length - this.head;
  }

  private enqueue(envelope: Envelope): void {
    this.queue.push(envelope);
    if (this.queue.length - this.head === 1) this.world.scheduled();
  }

  private stepOne(envelope: Envelope): void {
    const { slot } = envelope;
    if (slot.isStopped) {
      if (envelope.message.kind === "request") this.deny(envelope.to, envelope.message as Request);
      return;
    }
    if (envelope.bounded) slot.waiting--;
    const context: Context = { nowMs: this.world.nowMs(), wallMs: this.world.wallMs(), random: slot.random };
    try {
      const effects = slot.actor.step(envelope.message, context);
      for (const effect of effects) this.carryOut(envelope.to, slot, effect);
    } catch (error) {
      this.failed(envelope.to, slot, error);
    }
  }

  /** Rejects a request that has not been started. */
  private deny(to: ActorId, { from }: Request): void {
    this.world.reply(from, { fault: fault("UNAVAILABLE", `${to} is not running; retry`) });
  }

  private failed(id: ActorId, slot: Slot, error: unknown): void {
    this.stop(
      id,
      fault(
        "UNKNOWN_OUTCOME",
        "the actor that handled this request failed and is being restarted; retry with the same request id",
      ),
    );
    if (slot.parent !== undefined && this.slots.has(slot.parent)) {
      this.deliver(slot.parent, childFailed(id, error));
    } else {
      this.world.crashed(id, error);
    }
  }

  private carryOut(id: ActorId, slot: Slot, effect: Effect): void {
    switch (effect.kind) {
      case "tell":
        return this.deliver(effect.to, effect.message as Message);
      case "reply":
        return this.replyOrHold(slot, effect);
      case "settle":
        return this.settle(slot, effect.ticket, effect.fault);
      case "spawn":
        return this.spawn(effect.id, effect.actor, id);
      case "stop":
        return this.stop(
          effect.id,
          fault("UNKNOWN_OUTCOME", "the actor that handled this request has stopped; retry with the same request id"),
        );
      case "log":
        return this.log(id, effect);
      default:
        return this.world.perform(id, effect);
    }
  }

  /** Writes a log line on behalf of an actor. */
  log(id: ActorId, line: Extract<Effect, { kind: "log" }>): void {
    const admitted = line.event === rejectedEvent ? this.rejections.admit(line, this.world.nowMs()) : line;
    if (admitted !== undefined) this.world.perform(id, admitted);
  }

  private replyOrHold(slot: Slot, effect: Extract<Effect, { kind: "reply" }>): void {
    if (effect.after === undefined) return this.world.reply(effect.to, effect.body);
    const held = slot.held.get(effect.after);
    if (held === undefined) slot.held.set(effect.after, [{ to: effect.to, body: effect.body }]);
    else held.push({ to: effect.to, body: effect.body });
  }

  private settle(slot: Slot, ticket: Ticket, why: Fault | undefined): void {
    const held = slot.held.get(ticket);
    if (held === undefined) return;
    slot.held.delete(ticket);
    for (const { to, body } of held) this.world.reply(to, why === undefined ? body : { fault: why });
  }

  private stop(id: ActorId, why: Fault): void {
    const slot = this.slots.get(id);
    if (slot === undefined) return;
    this.slots.delete(id);
    slot.isStopped = true;
    for (const [ticket] of slot.held.entries()) this.settle(slot, ticket, why);
    this.world.forget(id);
    if (slot.hasChildren) for (const [child, { parent }] of [...this.slots]) if (parent === id) this.stop(child, why);
  }
}
