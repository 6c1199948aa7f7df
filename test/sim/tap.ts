// Wraps each simulated actor to observe, and optionally alter, its messages and effects.
// Exceptions are reported and rethrown, so that supervision works as in production.

import type { Context, Message } from "../../src/base/kernel/context.js";
import type { Actor, ActorId, Effect, Effects, WorldMessage } from "../../src/base/kernel/effect.js";
import { fragmentOfSubject, isSharedLog } from "../../src/base/names/subjects.js";

const logSubjects = "foreshard.log.";

export interface Taps {
  onMessage(actor: ActorId, message: Message): void;
  onThrow(actor: ActorId, message: Message, error: unknown): void;
  /** The mutant's hooks. */
  readonly tamper?: Tamper | undefined;
}

export interface Tampered {
  readonly host: string;
  readonly actor: ActorId;
  readonly message: Message;
  readonly nowMs: number;
}

export interface Tamper {
  /** Effects to carry out instead of the actor's own. */
  effects(effects: Effects, where: Tampered): Effects;
  /** Message to deliver instead, or undefined to keep it from the actor. */
  message?(message: Message, where: Omit<Tampered, "message">): Message | undefined;
  /** Replaces the step's context, to inject clock bugs. */
  context?(context: Context, where: Tampered): Context;
}

export function tapped(host: string, id: ActorId, actor: Actor, taps: Taps): Actor {
  const inner = actor as Actor<Message>;
  const { tamper } = taps;
  const skin: Actor<Message> = {
    mailboxLimit: inner.mailboxLimit,
    step(message, context) {
      taps.onMessage(id, message);
      const seen =
        tamper?.message === undefined ? message : tamper.message(message, { host, actor: id, nowMs: context.nowMs });
      if (seen === undefined) return [];
      const where: Tampered = { host, actor: ownerOf(id, seen), message: seen, nowMs: context.nowMs };
      let effects: Effects;
      try {
        effects = inner.step(seen, tamper?.context?.(context, where) ?? context);
      } catch (error) {
        taps.onThrow(id, seen, error);
        throw error;
      }
      return (tamper === undefined ? effects : tamper.effects(effects, where)).map((effect) =>
        wrapChild(host, effect, taps),
      );
    },
  };
  return skin as unknown as Actor;
}

/** Attributes a log record to its shard, even if it is applied in the node's step. */
function ownerOf(id: ActorId, message: Message): ActorId {
  if (id !== "node" || message.kind !== "followed") return id;
  const { subject } = message as Extract<WorldMessage, { kind: "followed" }>;
  if (!subject.startsWith(logSubjects)) return id;
  return `shard/${isSharedLog(subject) ? "several" : fragmentOfSubject(subject)}`;
}

/** Wraps spawned children too. */
function wrapChild(host: string, effect: Effect, taps: Taps): Effect {
  return effect.kind === "spawn" ? { ...effect, actor: tapped(host, effect.id, effect.actor, taps) } : effect;
}
