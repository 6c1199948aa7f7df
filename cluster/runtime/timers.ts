// Timers of a host's actors, keyed by actor and name. Setting a name again replaces its timer.
// A 0 ms timer fires after the messages already queued, which lets an actor batch them.

import type { ActorId } from "../../src/base/kernel/effect.js";

export interface Timers {
  wake(actor: ActorId, name: string, afterMs: number, urgent?: boolean): void;
  unwake(actor: ActorId, name: string): void;
  forget(actor: ActorId): void;
  count(): number;
  close(): void;
}

/** Node fires timers with a longer delay immediately, with a warning. */
const maxDelayMs = 2 ** 31 - 1;

export function createTimers(woke: (actor: ActorId, name: string, urgent: boolean) => void): Timers {
  /** How to cancel each armed timer. */
  const armed = new Map<ActorId, Map<string, () => void>>();

  function fire(actor: ActorId, name: string, urgent: boolean): void {
    armed.get(actor)?.delete(name);
    woke(actor, name, urgent);
  }
  function forget(actor: ActorId): void {
    for (const cancel of armed.get(actor)?.values() ?? []) cancel();
    armed.delete(actor);
  }
  function arm(actor: ActorId, name: string, afterMs: number, urgent: boolean): () => void {
    if (afterMs <= 0) {
      const immediate = setImmediate(fire, actor, name, urgent);
      return () => clearImmediate(immediate);
    }
    const timer = setTimeout(fire, Math.min(maxDelayMs, afterMs), actor, name, urgent);
    return () => clearTimeout(timer);
  }
  function ofActor(actor: ActorId): Map<string, () => void> {
    const found = armed.get(actor);
    if (found !== undefined) return found;
    const made = new Map<string, () => void>();
    armed.set(actor, made);
    return made;
  }

  return {
    wake(actor, name, afterMs, urgent = false) {
      const timers = ofActor(actor);
      timers.get(name)?.();
      timers.set(name, arm(actor, name, afterMs, urgent));
    },
    unwake(actor, name) {
      const timers = armed.get(actor);
      timers?.get(name)?.();
      timers?.delete(name);
    },
    forget,
    count: () => [...armed.values()].reduce((sum, timers) => sum + timers.size, 0),
    close() {
      for (const actor of [...armed.keys()]) forget(actor);
    },
  };
}
