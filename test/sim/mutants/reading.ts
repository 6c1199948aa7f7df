// Injected bugs in strong and bounded reads, pagination, ordered scans, change feeds and aggregates.

import { type Fields, type Mutant, onEffects, onMessages, onOps, replied } from "./tools.js";

export const reading: readonly Mutant[] = [
  {
    name: "strongReadsAnywhere",
    what: "a replica answers strong reads without being primary or having a lease",
    tamper: onOps((op) => ("read" in op ? { ...op, read: { level: "any" } } : op)),
  },
  {
    name: "routerReadsWeakly",
    what: "a router sends strong reads to any replica",
    tamper: onMessages("router", (message) => {
      const body = message.body as Fields | undefined;
      return message.kind === "request" && body?.level === "strong"
        ? { ...message, body: { ...body, level: "any" } }
        : message;
    }),
  },
  {
    name: "alwaysFresh",
    needs: ["cutFromLog"],
    what: "a primary reports LSN 0, so every follower considers itself fresh",
    firstSeed: 181,
    tamper: onEffects(
      "shard/",
      replied((body) => ("freshLsn" in body ? { ...body, freshLsn: 0 } : body)),
    ),
  },
  {
    name: "pageLosesRow",
    what: "a scan's page loses its last row where another page follows",
    firstSeed: 6,
    tamper: onEffects(
      "router",
      replied((body) =>
        Array.isArray(body.rows) && typeof body.cursor === "string" ? { ...body, rows: body.rows.slice(0, -1) } : body,
      ),
    ),
  },
  {
    name: "pageRepeatsRow",
    what: "a scan's page shows its last row twice",
    firstSeed: 6,
    tamper: onEffects(
      "router",
      replied((body) =>
        Array.isArray(body.rows) && typeof body.cursor === "string"
          ? { ...body, rows: [...body.rows, ...body.rows.slice(-1)] }
          : body,
      ),
    ),
  },
  {
    name: "feedSkips",
    what: "a poll of a change feed loses its first change where there are several",
    firstSeed: 2,
    tamper: onEffects(
      "router",
      replied((body) =>
        Array.isArray(body.changes) && body.changes.length > 1 ? { ...body, changes: body.changes.slice(1) } : body,
      ),
    ),
  },
  {
    name: "feedStandsStill",
    what: "a poll of a change feed gives back a cursor from before its changes",
    firstSeed: 2,
    tamper: () => {
      let before: unknown;
      return onEffects(
        "router",
        replied((body) => {
          if (!Array.isArray(body.changes)) return body;
          const cursor = body.changes.length > 0 ? (before ?? body.cursor) : body.cursor;
          before = body.cursor;
          return { ...body, cursor };
        }),
      )();
    },
  },
  {
    name: "countOfOneFragment",
    what: "an aggregate leaves out a part",
    tamper: onEffects(
      "router",
      replied((body) => {
        const [group] = Array.isArray(body.groups) ? (body.groups as readonly Fields[]) : [];
        return typeof group?.n === "number" && group.n > 4
          ? { ...body, groups: [{ ...group, n: Math.floor(group.n / 2) }] }
          : body;
      }),
    ),
  },
  {
    name: "manyInWrongOrder",
    what: "getMany answers in the order in which the fragments answered",
    seconds: 4,
    tamper: onEffects(
      "router",
      replied((body) =>
        Array.isArray(body.rows) && !("cursor" in body) ? { ...body, rows: [...body.rows].reverse() } : body,
      ),
    ),
  },
  {
    name: "cursorIgnoresKey",
    what: "an ordered scan resumes by value alone, so rows with equal values are lost or repeated",
    seconds: 4,
    features: ["ordered"],
    tamper: onOps((op) => {
      const order = op.order as Fields | undefined;
      const after = order?.after && { ...order.after, position: new Uint8Array(0) };
      return after === undefined ? op : { ...op, order: { ...order, after } };
    }),
  },
  {
    name: "frontierDropped",
    what: "a fragment that stopped early in an index reports that it has no further rows",
    seconds: 4,
    features: ["ordered"],
    tamper: onEffects("shard/", (effect) => {
      if (effect.kind !== "tell" || !("done" in effect.message) || !Array.isArray(effect.message.done)) return effect;
      return { ...effect, message: { ...effect.message, done: effect.message.done.map(withoutEarlyFrontier) } };
    }),
  },
];

function withoutEarlyFrontier(done: Fields): Fields {
  const result = done.result as Fields;
  return Array.isArray(result.rows) && result.rows.length === 0
    ? { ...done, result: { ...result, frontier: undefined } }
    : done;
}
