// Presents a request in one form, whether it arrived directly, through a service import or through a stream import.
// Invariant: `reply` is safe to publish on. A caller cannot make a host write to an internal subject or to another
// account, or send a protocol line for which the server would disconnect it.

import { type Msg, nuid, type Subscription } from "nats";
import { tenantSubjects } from "../../src/api/tenant/credential.js";
import { clientSubjects, isSeatAccount, maxInboxLength, seatUser, tenantAccount } from "./client-subjects.js";
import { openSeatUsers, type SeatUser } from "./seat-users.js";
import type { Transport } from "./transport.js";

export interface Origin {
  readonly account: string;
  readonly user: string;
  /** The user's own limit on the size of a request. */
  readonly maxBytes?: number | undefined;
}

export interface Incoming {
  /** For its body and headers. */
  readonly msg: Msg;
  /** The subject as the caller sent it. */
  readonly subject: string;
  /** Empty if the caller expects no reply, and undefined if it named an internal subject. */
  readonly reply: string | undefined;
  /** Set for a stream import. Its headers come from the client, so `Nats-Request-Info` must then be ignored. */
  readonly origin: Origin | undefined;
}

export interface ClientImports {
  /** Subscribes to the requests on `subject` that other accounts export as a stream. */
  subscribe(subject: string, take: (request: Incoming) => void, queue?: string): Subscription;
  close(): void;
}

const internalSubject = /^(?:foreshard\.|\$)|\s/;
/** A seat imports replies with any first token, which must not be that of a service of the server. */
const validInbox = /^(?!\$)[^\s.]+(?:\.[^\s.]+)*$/;
/** Replaces an invalid reply subject. Nobody may subscribe to it, so the server discards the reply. */
const noInbox = "invalid";
const accountStart = clientSubjects.requests("").indexOf("*");

const maxCachedSubjects = 1024;

/** What the subject of an imported request says. */
interface Route {
  readonly subject: string;
  readonly origin: Origin;
  readonly replyPrefix: string;
}

/** For a message from the host's own account or from a service import. */
export function incomingOf(msg: Msg): Incoming {
  const reply = msg.reply ?? "";
  return { msg, subject: msg.subject, reply: internalSubject.test(reply) ? undefined : reply, origin: undefined };
}

export function openClientImports(connection: Transport): ClientImports {
  const seats = openSeatUsers(connection);
  /** Later lookups by subject and user are much faster if all requests share the same strings. */
  const routes = new Map<string, Route>();

  function cachedRoute(prefixed: string): Route {
    const known = routes.get(prefixed);
    if (known !== undefined) return known;
    if (routes.size >= maxCachedSubjects) routes.clear();
    const route = parseRoute(prefixed);
    routes.set(prefixed, route);
    return route;
  }

  function receive(msg: Msg, take: (request: Incoming) => void): void {
    const route = cachedRoute(msg.subject);
    const { account, user } = route.origin;
    if (user === seatUser) seats.withUser(account, (seated) => take(imported(msg, seatedRoute(route, seated))));
    else take(imported(msg, route));
  }

  return {
    // A carriage return in a reply subject makes nats-server close the route that carries the request, unless the
    // subscriber is in a queue group. A group of one receives every message.
    subscribe: (subject, take, queue = nuid.next()) =>
      connection.subscribe(clientSubjects.requests(subject), (msg) => receive(msg, take), queue),
    close: seats.close,
  };
}

function prefixOf(account: string, user: string): string {
  return `${clientSubjects.replyPrefix(account, isSeatAccount(account) ? seatUser : user)}.`;
}

function parseRoute(prefixed: string): Route {
  const accountEnd = prefixed.indexOf(".", accountStart);
  const userEnd = prefixed.indexOf(".", accountEnd + 1);
  const origin = { account: prefixed.slice(accountStart, accountEnd), user: prefixed.slice(accountEnd + 1, userEnd) };
  return { subject: prefixed.slice(userEnd + 1), origin, replyPrefix: prefixOf(origin.account, origin.user) };
}

function seatedRoute({ subject, origin: { account } }: Route, { user, mappings, maxBytes }: SeatUser): Route {
  const origin = { account, user, maxBytes };
  return { subject: mappings?.[subject] ?? subject, origin, replyPrefix: prefixOf(account, user) };
}

function imported(msg: Msg, { subject, origin, replyPrefix }: Route): Incoming {
  const given = msg.reply ?? "";
  if (given === "") return { msg, subject, reply: "", origin };
  const inbox = given.length <= maxInboxLength && validInbox.test(given) ? given : noInbox;
  const reply = replyPrefix + (origin.account === tenantAccount ? withinTenantInbox(origin.user, inbox) : inbox);
  return { msg, subject, reply, origin };
}

/** The import of replies puts the credential's inbox prefix back, so no reply can reach another credential. */
function withinTenantInbox(user: string, inbox: string): string {
  const prefix = `${tenantSubjects.inboxPrefix(user)}.`;
  return inbox.startsWith(prefix) ? inbox.slice(prefix.length) : noInbox;
}
