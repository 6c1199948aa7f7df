// Caches who has each seat. Supervisors announce the whole table when it changes, when a host asks, and regularly.
// - The table is dropped on a disconnect and after `tableTtlMs` without an announcement, long before a seat is reused.
// - The callbacks for one seat run in the order of their calls.
// - Servers that release 0.3 manages answer a question themselves, by appending the user's name to its subject.

import type { Msg, Subscription } from "nats";
import * as z from "zod";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { clientSubjects, isSeatAccount } from "./client-subjects.js";
import type { Transport } from "./transport.js";

const seatUser = z.object({
  user: z.string(),
  /** Subjects to rewrite in the user's requests. */
  mappings: z.record(z.string(), z.string()).optional(),
  maxBytes: z.number().optional(),
});
export type SeatUser = z.output<typeof seatUser>;
/** `seats` is keyed by account. */
const seatTable = z.object({ revision: z.number(), seats: z.record(z.string(), seatUser) });
export type SeatTable = z.output<typeof seatTable>;

export interface SeatUsers {
  /** Calls `use` at once if the user is cached. It is never called if the seat is free or the connection is lost. */
  withUser(account: string, use: (user: SeatUser) => void): void;
  close(): void;
}

export const tableTtlMs = 60_000;
const retryMs = 250;
const maxQuestions = 40;
/** The answer to a question follows the messages that the server has already queued for this host. */
const maxWaiting = 65_536;

export function openSeatUsers(connection: Transport): SeatUsers {
  let users = new Map<string, SeatUser>();
  let revision = 0;
  const waiting = new Map<string, ((user: SeatUser) => void)[]>();
  let subscription: Subscription | undefined;
  const expiry = setInterval(forget, tableTtlMs).unref();

  function forget(): void {
    users.clear();
    revision = 0;
  }

  function ask(account: string, callbacks: unknown, questionsLeft: number): void {
    if (waiting.get(account) !== callbacks) return;
    if (questionsLeft === 0 || !connection.isUp()) return void waiting.delete(account);
    subscription ??= connection.subscribe(clientSubjects.seats, onMessage);
    connection.publish(clientSubjects.seat(account));
    setTimeout(ask, retryMs, account, callbacks, questionsLeft - 1).unref();
  }

  function onMessage(msg: Msg): void {
    const [, , account = "", user] = msg.subject.split(".");
    if (msg.subject === clientSubjects.seatTable) onTable(seatTable.safeParse(valueOfJson(msg.string())).data);
    else if (user !== undefined) users.set(account, { user });
    else if (!isSeatAccount(account)) users.delete(account);
    for (const [asked, callbacks] of waiting) {
      const known = users.get(asked);
      if (known === undefined) continue;
      waiting.delete(asked);
      for (const use of callbacks) connection.boundary.around("a client's request", use)(known);
    }
  }

  function onTable(table: SeatTable | undefined): void {
    if (table === undefined || table.revision < revision) return;
    users = new Map(Object.entries(table.seats));
    revision = table.revision;
    expiry.refresh();
  }

  const stopWatching = connection.onChange((up) => {
    if (!up) waiting.clear();
    forget();
  });

  return {
    withUser(account, use) {
      const user = users.get(account);
      if (user !== undefined) return use(user);
      const callbacks = waiting.get(account);
      if (callbacks === undefined) {
        const first = [use];
        waiting.set(account, first);
        ask(account, first, maxQuestions);
      } else if (callbacks.length < maxWaiting) callbacks.push(use);
    },
    close() {
      clearInterval(expiry);
      waiting.clear();
      stopWatching();
      subscription?.unsubscribe();
    },
  };
}
