// Caches the user name of each seat. The NATS server supplies it by mapping a subject, so a lookup needs no supervisor.
// - Every host hears every lookup. The supervisor looks up a seat after changing it, which updates all caches.
// - That update can be missed, so names are dropped on a disconnect and after `ttlMs`.
// - The callbacks for one seat run in the order of their calls.

import type { Msg, Subscription } from "nats";
import { clientSubjects } from "./client-subjects.js";
import type { Transport } from "./transport.js";

export interface SeatUsers {
  /** Calls `use` at once if the name is cached. It is never called if the seat is free or the connection is lost. */
  withUser(account: string, use: (user: string) => void): void;
  close(): void;
}

const ttlMs = 10_000;
/** The answer to a lookup follows the messages that the server has already queued for this host. */
const maxWaiting = 65_536;

export function openSeatUsers(connection: Transport): SeatUsers {
  const users = new Map<string, string>();
  const waiting = new Map<string, ((user: string) => void)[]>();
  let subscription: Subscription | undefined;

  function lookUp(account: string): void {
    if (!connection.isUp()) return;
    subscription ??= connection.subscribe(clientSubjects.seats, onAnswer);
    connection.publish(clientSubjects.seat(account));
  }

  function onAnswer({ subject }: Msg): void {
    const [, , account = "", user] = subject.split(".");
    const callbacks = waiting.get(account) ?? [];
    waiting.delete(account);
    if (user === undefined) return void users.delete(account);
    users.set(account, user);
    for (const use of callbacks) connection.boundary.around("a client's request", use)(user);
  }

  function expire(): void {
    users.clear();
    for (const account of waiting.keys()) lookUp(account);
  }

  const timer = setInterval(expire, ttlMs).unref();
  const stopWatching = connection.onChange((up) => {
    if (!up) waiting.clear();
    expire();
  });

  return {
    withUser(account, use) {
      const user = users.get(account);
      if (user !== undefined) return use(user);
      const callbacks = waiting.get(account);
      if (callbacks === undefined) {
        waiting.set(account, [use]);
        lookUp(account);
      } else if (callbacks.length < maxWaiting) callbacks.push(use);
    },
    close() {
      clearInterval(timer);
      stopWatching();
      subscription?.unsubscribe();
    },
  };
}
