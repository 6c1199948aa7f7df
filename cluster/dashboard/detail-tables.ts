// Tables that the page fetches on demand, such as hot keys and the audit log.
// - Results are cached briefly, so the load on the cluster does not grow with the number of viewers.

import type {
  AuditPage,
  HotKeysResult,
  IndexInfo,
  Key,
  LocksResult,
  PublicationInfo,
  QueriesResult,
} from "../client/index.js";
import type { ClusterMonitor } from "../monitoring/collector/monitor.js";
import { lockDescription } from "../monitoring/messages/locks.js";
import { queryCells, queryHeads } from "../monitoring/messages/queries.js";
import { type Answer, json, plain } from "./server.js";
import type { DetailTable } from "./topics.js";

type Fetcher = (monitor: ClusterMonitor) => Promise<DetailTable | undefined>;

const cacheTtlMs = 2_000;
const maxTables = 100;
const maxKeys = 50;
const maxShapes = 50;

const looks: Readonly<Record<string, Fetcher>> = {
  hot: async (monitor) => {
    const answer = bodyOf<HotKeysResult>(await monitor.ask("hot"));
    if (answer === undefined) return undefined;
    return {
      heads: ["fragment", "key", "requests per second", "share of the fragment"],
      rows: answer.fragments
        .flatMap(({ table, fragment, keys }) => keys.map((one) => ({ ...one, place: `${table}/${fragment}` })))
        .sort((one, other) => other.perSecond - one.perSecond)
        .slice(0, maxKeys)
        .map(({ place, key, perSecond, share }) => [
          place,
          keyText(key),
          perSecond.toFixed(1),
          `${Math.round(share * 100)} %`,
        ]),
      empty: "No hot keys.",
    };
  },
  queries: async (monitor) => {
    const answer = bodyOf<QueriesResult>(await monitor.ask("queries"));
    if (answer === undefined) return undefined;
    return {
      heads: [...queryHeads, "suggested index"],
      rows: answer.queries.slice(0, maxShapes).map((query) => [...queryCells(query), query.createIndexCommand ?? ""]),
      empty: "No queries have run.",
    };
  },
  transactions: async (monitor) => {
    const answer = bodyOf<LocksResult>(await monitor.ask("transactions"));
    if (answer === undefined) return undefined;
    return {
      heads: ["row", "fragment", "node", "lock"],
      rows: answer.rows.map((row) => [
        keyText(row.key),
        `${row.table}/${row.fragment}`,
        row.primary,
        lockDescription(row),
      ]),
      empty: "No rows are locked by transactions.",
    };
  },
  publications: async (monitor) => {
    const answer = bodyOf<{ publications: readonly PublicationInfo[] }>(await monitor.ask("publications"));
    if (answer === undefined) return undefined;
    return {
      heads: ["table", "stream", "messages", "readers", "state"],
      rows: answer.publications.map(({ table, stream, messages, consumers, why }) => [
        table,
        stream,
        String(messages),
        String(consumers),
        why === undefined ? "ok" : `stuck: ${why}`,
      ]),
      empty: "No table publishes its changes.",
    };
  },
  indexes: async (monitor) => {
    const named = [...monitor.poller.views().values()].flatMap((view) =>
      [...view.tables.values()].map(({ name }) => name),
    );
    const answers = await Promise.all(
      named
        .slice(0, maxTables)
        .map(async (table) => bodyOf<{ indexes: readonly IndexInfo[] }>(await monitor.ask("indexes", { table }))),
    );
    return {
      heads: ["table", "index", "fields", "state"],
      rows: answers
        .flatMap((answer) => answer?.indexes ?? [])
        .map(({ table, name, fields, state, rows, totalRows, why = "" }) => [
          table,
          name,
          fields.join(", "),
          state === "building" ? `building: ${rows} of ${totalRows} rows` : `${state}${why === "" ? "" : `: ${why}`}`,
        ]),
      empty: "There is no index.",
    };
  },
  acts: async (monitor) => {
    const answer = bodyOf<AuditPage>(await monitor.ask("audit", { limit: 200 }));
    if (answer === undefined) return undefined;
    return {
      heads: ["when", "who", "what", "decision"],
      rows: answer.acts
        .filter(({ phase }) => phase === "decided")
        .map(({ atMs, user, op, what, decision = "" }) => [
          new Date(atMs).toISOString(),
          user,
          `${op} ${JSON.stringify(what)}`,
          decision,
        ]),
      empty: "The audit log is empty.",
    };
  },
};

function keyText(key: Key): string {
  return typeof key === "string" ? key : JSON.stringify(key);
}

/** Returns the cluster's reply without validation, or undefined if the request failed. */
function bodyOf<T>(answer: unknown): T | undefined {
  return typeof answer === "object" && answer !== null && !("fault" in answer) ? (answer as T) : undefined;
}

export function createDetailTables(monitor: ClusterMonitor): (query: URLSearchParams) => Promise<Answer> {
  const known = new Map<string, { readonly atMs: number; readonly look: Promise<DetailTable | undefined> }>();
  return async (query) => {
    const name = query.get("at") ?? "";
    const ask = Object.hasOwn(looks, name) ? looks[name] : undefined;
    if (ask === undefined) return plain(404, `unknown table; use one of: ${Object.keys(looks).join(", ")}`);
    const cached = known.get(name);
    const isFresh = cached !== undefined && performance.now() - cached.atMs < cacheTtlMs;
    const look = isFresh ? cached.look : ask(monitor).catch(() => undefined);
    if (!isFresh) known.set(name, { atMs: performance.now(), look });
    const found = await look;
    return found === undefined ? plain(503, "the cluster did not answer; try again") : json(found);
  };
}
