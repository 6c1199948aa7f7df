// A workload for unique indexes. The index is built during writes, and clients then compete for a few mail addresses.
// - At most one row has an address at any time, despite crashes, splits, moves and retries.
// - In the end, each address is claimed by exactly its row, and unused addresses are available.

import { emptyBytes, toHex } from "../../src/base/kernel/bytes.js";
import type { Random } from "../../src/base/kernel/random.js";
import { tableNamed } from "../../src/control/ledger/lookup.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { expiryOf, withoutExpiry } from "../../src/data/fragment/expiry.js";
import { documentStart, metadataKey, positionOfRowKey, rowRange } from "../../src/data/fragment/layout.js";
import { decodeLockEntry, isLockEntry, parseLockPosition } from "../../src/data/fragment/lock-entry.js";
import { decodeReplicaMetadata, isCompleteReplica } from "../../src/data/fragment/replica.js";
import { ownerIn } from "../../src/data/query/claims.js";
import { decodeDocument } from "../../src/data/query/document.js";
import type { Document } from "../../src/data/query/query.js";
import { decodeKey } from "../../src/data/table/key.js";
import { type Answer, type Body, ScriptedClients } from "../../tools/lab/workload/keys/connection.js";
import type { CheckResult } from "../../tools/lab/workload/verdict.js";
import { damageLeft } from "./check/damage.js";
import { connectionOf } from "./connection.js";
import type { World } from "./world.js";

const pauseMs = 100;
const thinkMs = 200;
const lookEveryMs = 25;
const settleMs = 5000;
const people = 10;
const addresses = 5;
const clients = 5;
const ttlMs = 700;
/** How long rows are written before the index is created. */
const beforeMs = 1500;

export const peopleTable = { name: "people", partitioning: "range", partitions: 12, sorts: 0 } as const;

export class People extends ScriptedClients {
  private readonly violations: string[] = [];
  private judged = 0;
  private made = 0;
  private isReady = false;

  constructor(
    private readonly world: World,
    random: Random,
    private readonly views: () => readonly ClusterView[],
  ) {
    super(connectionOf(world, "t0"), random, thinkMs);
  }

  open(): void {
    // This row is never written again, so only the backfill can index it.
    this.busy++;
    const old = { key: people, doc: { mail: "old" }, requestId: "p0" };
    this.ask("people", "put", old, () => this.busy--);
    for (let client = 0; client < clients; client++) {
      this.busy++;
      this.again(() => this.write());
    }
    this.busy++;
    this.world.clock.after(beforeMs, () => this.makeIndex());
    this.watch();
  }

  private makeIndex(): void {
    const index = { table: "people", name: "by-mail", fields: ["mail"], unique: true };
    this.ask("_cluster", "createIndex", index, (answer) => {
      if (answer.kind === "ok") return this.awaitIndex();
      this.world.clock.after(pauseMs, () => this.makeIndex());
    });
  }

  private awaitIndex(): void {
    this.ask("_cluster", "indexes", { table: "people" }, (answer) => {
      const [line] = answer.kind === "ok" ? (answer.body.indexes as readonly Body[]) : [];
      this.isReady = line?.state === "ready";
      if (line?.state === "refused")
        this.violations.push(`the index build failed although all addresses differ: ${String(line.why)}`);
      if (this.isReady || line?.state === "refused") this.busy--;
      else this.world.clock.after(pauseMs, () => this.awaitIndex());
    });
  }

  /** Addresses are distinct until the index exists. */
  private address(): string {
    return this.isReady ? `m${this.random.below(addresses)}` : `own${++this.made}`;
  }

  private write(): void {
    const key = this.random.below(people);
    const mail = this.address();
    const requestId = `p${++this.made}`;
    const done = (answer: Answer): void => {
      if (answer.kind === "ok") this.judged++;
      this.again(() => this.write());
    };
    const single = (op: string, body: Body): void => this.ask("people", op, { key, requestId, ...body }, done);
    const draw = this.random.below(10);
    if (draw < 2) return single("insert", { doc: { mail } });
    if (draw < 4) return single("put", { doc: { mail } });
    if (draw < 5) return single("update", { patch: { mail } });
    if (draw < 6) return single("change", { change: { seen: { add: 1 } }, upsert: true });
    if (draw < 7) return single("delete", {});
    if (draw < 8) return single("put", { doc: { mail }, ttlMs });
    const other = (key + 1 + this.random.below(people - 1)) % people;
    const ops = [
      { table: "people", op: "put", key, doc: { mail } },
      draw < 9
        ? { table: "people", op: "delete", key: other }
        : { table: "people", op: "put", key: other, doc: { mail: this.address() } },
    ];
    this.ask("_cluster", "transact", { ops, requestId }, done);
  }

  /** Checks a consistent snapshot of all rows, taken directly from the stores. */
  private watch(): void {
    if (this.stopped) return;
    const rows = this.settledRows("people");
    if (rows !== undefined) this.judgeRows(rows);
    this.world.clock.after(lookEveryMs, () => this.watch());
  }

  private judgeRows(rows: readonly Row[]): void {
    const owners = new Map<string, string>();
    // In a single-fragment table, an expired row releases its address before it is deleted.
    const isTogether = this.valuesTable() === undefined;
    for (const { key, doc, ends } of rows) {
      if (typeof doc.mail !== "string" || (ends && isTogether)) continue;
      const other = owners.get(doc.mail);
      // During a merge, both fragments may contain the same row.
      if (other !== undefined && other !== key && this.violations.length < 5)
        this.violations.push(`rows ${other} and ${key} have ${doc.mail} at ${Math.round(this.world.clock.nowMs)}`);
      owners.set(doc.mail, key);
    }
  }

  private valuesTable(): string | undefined {
    return this.views().flatMap((view) => tableNamed(view, "people")?.indexes?.[0]?.values ?? [])[0];
  }

  /** Undetected corruption can produce arbitrary values. */
  private isLegible(): boolean {
    return damageLeft(this.world) === 0;
  }

  private settledRows(name: string): readonly Row[] | undefined {
    return this.isLegible() ? primaryRows(this.world, this.views(), name) : undefined;
  }

  /** Checks, after all writes have stopped, that every unused address is available. */
  finish(): void {
    this.busy++;
    this.take(0);
  }

  private take(number: number): void {
    if (number >= addresses) {
      // An acknowledged commit may not have reached the table of unique values yet.
      this.world.clock.after(settleMs, () => this.busy--);
      return;
    }
    const mail = `m${number}`;
    const next = (): void => this.take(number + 1);
    this.ask("people", "scan", { filter: { mail } }, (found) => {
      const rows = found.kind === "ok" ? (found.body.rows as readonly Body[]) : undefined;
      if (rows === undefined || rows.length > 0) return next();
      const body = { key: people + 1, doc: { mail }, requestId: `p${++this.made}` };
      this.ask("people", "put", body, (answer) => {
        if (answer.kind !== "ok" && answer.code === "EXISTS")
          this.violations.push(`the unused address ${mail} was rejected: ${answer.message}`);
        next();
      });
    });
  }

  /** Call after the replicas have converged. */
  verdict(): CheckResult {
    const { judged, violations } = this;
    const name = this.valuesTable();
    const rows = this.settledRows("people");
    // A single-fragment table has no separate table of unique values.
    const isTogether = name === undefined;
    const kept = isTogether ? [] : this.settledRows(name);
    if (rows === undefined || kept === undefined) {
      if (this.isLegible()) violations.push("the rows or their addresses cannot be read in the end");
    } else if (isTogether) this.judgeRows(rows);
    else {
      this.judgeRows(rows);
      const owners = new Map(kept.map(({ position, doc }) => [mailOf(position), toHex(ownerIn(doc) ?? emptyBytes)]));
      for (const { key, doc } of rows)
        if (typeof doc.mail === "string" && owners.get(doc.mail) !== key)
          violations.push(`row ${key} has ${doc.mail}, which is claimed by ${String(owners.get(doc.mail))}`);
      const has = new Map(rows.map(({ key, doc }) => [key, doc.mail]));
      for (const [mail, owner] of owners)
        if (has.get(owner) !== mail)
          violations.push(`${mail} is claimed by row ${owner}, which has ${String(has.get(owner))}`);
    }
    return { checker: "addresses are unique", unit: "writes", judged, needed: 1, violations };
  }
}

interface Row {
  readonly key: string;
  readonly position: Uint8Array;
  readonly doc: Document;
  /** The row has a TTL. */
  readonly ends: boolean;
}

const hashBytes = 4;

function mailOf(position: Uint8Array): string {
  const key = decodeKey(position.subarray(hashBytes));
  const [value] = key.ok ? key.value : [];
  return Array.isArray(value) ? String(value[0]) : "?";
}

/** The primaries' rows without write locks, or undefined if some are unavailable. */
export function primaryRows(world: World, views: readonly ClusterView[], name: string): readonly Row[] | undefined {
  const rows: Row[] = [];
  for (const view of views) {
    const table = tableNamed(view, name);
    for (const id of table === undefined ? [] : (view.order.get(table.id) ?? [])) {
      const fragment = view.fragments.get(id);
      const seat = world.seats.find((one) => one.name === fragment?.primary);
      // A restarted process that the ledger does not know yet may have arbitrarily old rows.
      const isKnown = seat?.host !== undefined && seat.host.incarnation === view.nodes.get(seat.name)?.incarnation;
      const store = isKnown ? seat.store?.bare : undefined;
      const kept = store?.get(metadataKey(id));
      const replica = kept === undefined ? undefined : decodeReplicaMetadata(id, kept);
      if (store === undefined || replica === undefined || fragment === undefined || !isCompleteReplica(replica))
        return undefined;
      if (replica.epoch !== fragment.epoch) return undefined;
      const { from, to } = rowRange(replica.prefix, replica.range);
      const held = new Set<string>();
      const found: Row[] = [];
      for (const { key, value } of store.range(from, to, false)) {
        const position = positionOfRowKey(key);
        const stored = value.subarray(documentStart);
        if (!isLockEntry(stored))
          found.push({
            ...{ key: toHex(position), position, doc: decodeDocument(withoutExpiry(stored)) },
            ends: expiryOf(stored) !== Number.POSITIVE_INFINITY,
          });
        else {
          const entry = decodeLockEntry(stored);
          if (entry?.state === "held" && entry.document !== undefined) held.add(toHex(parseLockPosition(position).row));
        }
      }
      rows.push(...found.filter((row) => !held.has(row.key)));
    }
  }
  return rows;
}
