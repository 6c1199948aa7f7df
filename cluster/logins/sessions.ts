// Counts and closes the connections of added users on all NATS servers, through the system account.
// A server that does not answer is left for a later sweep.

import { RequestStrategy } from "nats";
import * as z from "zod";
import { maxUserLimits } from "../../src/api/protocol/user-operations.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { sessionName } from "../../src/base/names/users.js";
import { systemApi } from "../nats-server/roles.js";
import { seatAccount } from "../runtime/client-subjects.js";
import { type Connection, openConnection } from "../runtime/connection.js";
import type { NatsAddress } from "../runtime/nats-address.js";
import { type Directory, limitsOf, type User } from "./directory.js";
import { sharedRuns } from "./turns.js";

export interface Sessions {
  /** Fails if the servers' configuration has no seats, in which case it lacks the monitor's login too. */
  connect(): Promise<Result<unknown>>;
  /** The connections of a seat on the servers that answer at once. */
  count(seat: number): Promise<number>;
  /** Closes the connections that the directory does not allow. Returns the seats that all servers report empty. */
  sweep(seats: readonly number[], read: () => Promise<Result<Directory>>): Promise<ReadonlySet<number>>;
  close(): Promise<void>;
}

const listing = z.object({
  server: z.object({ id: z.string() }),
  data: z.object({
    total: z.number(),
    connections: z
      .array(
        z.object({
          cid: z.number(),
          start: z.string(),
          subscriptions: z.number(),
          authorized_user: z.string().optional(),
        }),
      )
      .nullish(),
  }),
});
const clusterSize = z.object({ data: z.object({ meta_cluster: z.object({ cluster_size: z.number() }).optional() }) });
type Session = NonNullable<z.output<typeof listing>["data"]["connections"]>[number] & { readonly server: string };

const sweepMs = 2000;
const countMs = 500;
const outdated = fail(
  "NOT_POSSIBLE",
  "the NATS servers need a nats.conf from this version of foreshard machines to admit added users; see docs/operate/upgrades.md",
);

export function openSessions(address: NatsAddress): Sessions {
  let monitor: Connection | undefined;
  let isClosed = false;
  /** How many servers answered last, so that logins do not keep waiting for one that is down. */
  let answering: number | undefined;

  const connect = sharedRuns(async (): Promise<Result<unknown>> => {
    if (monitor !== undefined || isClosed) return ok(undefined);
    const options = { address, name: "foreshard-logins", waitOnFirstConnect: false, retryTimeoutsMs: 0 };
    const opened = await openConnection(options);
    if (!opened.ok) return opened.fault.code === "FORBIDDEN" ? outdated : fail("UNAVAILABLE", opened.fault.message);
    monitor = opened.value;
    if (isClosed) await monitor.close();
    return opened;
  });

  /** Returns the valid replies that arrive in time. */
  async function ask<T>(subject: string, body: object, reply: z.ZodType<T>, count: number, ms: number): Promise<T[]> {
    const replies: T[] = [];
    if (!(await connect()).ok || monitor?.isUp() !== true) return replies;
    const options = { strategy: RequestStrategy.Count, maxMessages: count, maxWait: ms };
    try {
      for await (const msg of await monitor.nats.requestMany(subject, JSON.stringify(body), options)) {
        const parsed = reply.safeParse(valueOfJson(msg.string()));
        if (parsed.success) replies.push(parsed.data);
      }
    } catch {
      // The connection was lost, which callers treat like servers that do not answer.
    }
    return replies;
  }

  /** Includes the servers that are down. */
  async function countServers(): Promise<number | undefined> {
    const [first] = await ask(systemApi.jetStream, {}, clusterSize, 1, sweepMs);
    return first === undefined ? undefined : Math.max(1, first.data.meta_cluster?.cluster_size ?? 1);
  }

  async function list(seat: number, servers: number) {
    const query = { acc: seatAccount(seat), auth: true, limit: maxUserLimits.maxConnections };
    const replies = await ask(systemApi.connections, query, listing, servers, sweepMs);
    answering = replies.length || undefined;
    const sessions = replies.flatMap(({ server, data }) =>
      (data.connections ?? []).map((one): Session => ({ ...one, server: server.id })),
    );
    return { seat, sessions, isComplete: replies.length >= servers };
  }

  return {
    connect,
    async count(seat) {
      const servers = answering ?? (await countServers()) ?? 1;
      const replies = await ask(systemApi.connections, { acc: seatAccount(seat), limit: 1 }, listing, servers, countMs);
      answering = replies.length || undefined;
      return replies.reduce((sum, { data }) => sum + data.total, 0);
    },
    async sweep(seats, read) {
      const servers = seats.length === 0 ? undefined : await countServers();
      if (servers === undefined) return new Set();
      const lists = await Promise.all(seats.map((seat) => list(seat, servers)));
      // Read afterwards, so that the directory is at least as new as the one that admitted these connections.
      const directory = await read();
      const doomed = lists.flatMap(({ seat, sessions }) =>
        directory.ok
          ? forbidden(
              sessions,
              directory.value.users.find((user) => user.seat === seat),
            )
          : [],
      );
      await Promise.all(doomed.map(({ server, cid }) => ask(systemApi.kick(server), { cid }, z.unknown(), 1, sweepMs)));
      return new Set(
        lists.flatMap(({ seat, sessions, isComplete }) => (isComplete && sessions.length === 0 ? seat : [])),
      );
    },
    async close() {
      isClosed = true;
      await monitor?.close();
    },
  };
}

/** Beyond the limit on connections, the newest are closed. */
function forbidden(sessions: readonly Session[], user: User | undefined): readonly Session[] {
  if (user === undefined) return sessions;
  const { maxConnections, maxSubscriptions } = limitsOf(user);
  const name = sessionName(user.user, user.rotatedMs);
  const valid = sessions.filter((one) => one.authorized_user === name && one.subscriptions <= maxSubscriptions);
  const allowed = new Set(valid.sort((a, b) => Date.parse(a.start) - Date.parse(b.start)).slice(0, maxConnections));
  return sessions.filter((one) => !allowed.has(one));
}
