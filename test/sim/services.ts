// A workload of counters, sessions with a TTL and tenants with a quota.
// - A counter includes every acknowledged increment, and possibly unacknowledged ones.
// - A tenant exceeds its quota only slightly, and its reported usage is exact in the end.
// - A session that was seen to expire never reappears on any replica, and its key can be reused.

import type { Random } from "../../src/base/kernel/random.js";
import { type Body, type Connection, ScriptedClients } from "../../tools/lab/workload/keys/connection.js";
import type { CheckResult } from "../../tools/lab/workload/verdict.js";

const thinkMs = 300;
const ttlMs = 1500;
/** A node's clock that is ahead runs at half speed until the others meet it. */
const longestLifeMs = 2 * ttlMs + 1000;
/** Every node has received the cluster time after this long. */
const newsMs = 1000;
const counters = 4;
const sessions = 2;
const tenants = 3;
const quotaRows = 12;
const noteKeys = 60;
/** Allowed excess in rows: lost heartbeat replies can cause quota to be granted twice. */
const maxExcessRows = 8;
const countTries = 30;

export const serviceTables = ["stock", "sessions", "notes"] as const;

export class Services extends ScriptedClients {
  private readonly violations: string[] = [];
  /** The sessions whose put was not acknowledged, and may still be applied. */
  private readonly unanswered = new Set<number>();
  private judged = 0;
  private requests = 0;
  private visits = 0;
  private maybeVisits = 0;

  /** With `clocksJump`, session lifetimes are not checked. */
  constructor(
    connection: Connection,
    random: Random,
    private readonly clocksJump: boolean,
  ) {
    super(connection, random, thinkMs);
  }

  open(): void {
    for (let client = 0; client < counters; client++) this.start(() => this.count(client));
    for (let client = 0; client < sessions; client++) this.start(() => this.signIn(client));
    const quota = { group: "tenant", rows: quotaRows, keys: "notes:n*" };
    this.busy++;
    this.ask("_cluster", "setQuota", quota, () => {
      this.busy--;
      if (!this.stopped) for (let tenant = 0; tenant < tenants; tenant++) this.start(() => this.takeNote());
    });
  }

  /** Reads the counters for the last time. */
  finish(): void {
    this.busy += 2;
    this.countNotes(countTries);
    this.ask("stock", "get", { key: "visits" }, (answer) => {
      this.busy--;
      const found = answer.kind === "ok" ? docIn(answer.body).n : undefined;
      if (this.visits === 0) return;
      const value = Number(found);
      if (!(value >= this.visits && value <= this.visits + this.maybeVisits))
        this.violations.push(
          `${this.visits} increments were acknowledged and ${this.maybeVisits} are uncertain, but the counter is ${String(found)}`,
        );
    });
  }

  /** Mostly writes, so that the quota is full most of the time; deletes make room. */
  private takeNote(): void {
    const key = `n${this.random.below(noteKeys)}`;
    const requestId = `s${++this.requests}`;
    const isNew = this.random.next() < 0.8;
    this.ask("notes", isNew ? "put" : "delete", isNew ? { key, doc: {}, requestId } : { key, requestId }, (answer) => {
      if (answer.kind === "ok") this.judged++;
      if (answer.kind !== "ok" && answer.code === "NOT_POSSIBLE" && !isNew)
        this.violations.push("a tenant at its quota may not delete");
      this.again(() => this.takeNote());
    });
  }

  /** Checks, after all writes have stopped, that the reported usage matches the rows. */
  private countNotes(tries: number): void {
    this.ask("notes", "aggregate", { aggregates: [{ fn: "count" }] }, (counted) => {
      this.ask("_cluster", "quotas", {}, (told) => {
        const rows = counted.kind === "ok" ? numberIn(counted.body.groups, "count") : undefined;
        const quota = told.kind === "ok" ? ((told.body.quotas as readonly Body[])[0] ?? {}) : {};
        const used = numberIn([quota.rows], "used");
        const isSettled = rows !== undefined && rows === used && quota.isCounted === true;
        if (!isSettled && tries > 0) return this.connection.after(thinkMs, () => this.countNotes(tries - 1));
        this.busy--;
        if (rows === undefined || quota.group === undefined) return;
        const count = `${String(used)}${quota.isCounted === true ? "" : " so far"}`;
        if (!isSettled) this.violations.push(`a tenant has ${rows} rows, and the cluster counts ${count}`);
        if (rows > quotaRows + maxExcessRows)
          this.violations.push(`a tenant has ${rows} rows, and its quota is ${quotaRows}`);
      });
    });
  }

  verdict(): CheckResult {
    const { judged, violations } = this;
    return { checker: "counters and sessions", unit: "answers", judged, needed: 1, violations };
  }

  private count(client: number): void {
    const isVisit = client % 2 === 0;
    const by = isVisit ? 1 : this.random.below(7) - 4;
    const body = isVisit
      ? { key: "visits", change: { n: { add: 1 } }, upsert: true }
      : { key: "book", change: { left: { add: by, min: 0 } }, upsert: true };
    this.ask("stock", "change", { ...body, returnDoc: true, requestId: `s${++this.requests}` }, (answer) => {
      if (answer.kind === "ok") this.judged++;
      const { left } = answer.kind === "ok" ? docIn(answer.body) : {};
      if (typeof left === "number" && left < 0) this.violations.push(`a stock that may not fall below 0 is at ${left}`);
      if (isVisit && answer.kind === "ok") this.visits++;
      else if (isVisit) this.maybeVisits++;
      this.again(() => this.count(client));
    });
  }

  /** Writes a session and polls until it has expired. */
  private signIn(client: number): void {
    const key = `user${client}`;
    const token = ++this.requests;
    this.ask("sessions", "put", { key, doc: { token }, ttlMs, requestId: `s${token}` }, (answer) => {
      if (answer.kind === "ok") return this.look(client, key, token, this.connection.nowMs());
      this.unanswered.add(token);
      this.again(() => this.signIn(client));
    });
  }

  private look(client: number, key: string, token: number, sinceMs: number): void {
    const askedMs = this.connection.nowMs();
    this.ask("sessions", "get", { key }, (answer) => {
      const found = answer.kind === "ok" ? docIn(answer.body).token : token;
      if (answer.kind === "ok") this.judged++;
      // A late put has replaced the session, which therefore has not expired.
      if (typeof found === "number" && this.unanswered.delete(found))
        return this.look(client, key, found, this.connection.nowMs());
      if (found !== token) return this.signOut(client, key, token);
      if (answer.kind === "ok" && !this.clocksJump && askedMs - sinceMs > longestLifeMs)
        this.violations.push(
          `a session with a TTL of ${ttlMs} ms still exists after ${Math.round(askedMs - sinceMs)} ms`,
        );
      // If all clocks were set back during a restart, the session lives correspondingly longer.
      if (this.stopped && this.clocksJump) this.busy--;
      else this.connection.after(thinkMs, () => this.look(client, key, token, sinceMs));
    });
  }

  /** Checks that an expired session is invisible and that its key can be reused. */
  private signOut(client: number, key: string, token: number): void {
    const lookAnywhere = (next: () => void): void =>
      this.ask("sessions", "get", { key, level: "any" }, (seen) => {
        if (seen.kind === "ok" && docIn(seen.body).token === token && !this.clocksJump)
          this.violations.push(`an expired session reappeared on another replica`);
        next();
      });
    const take = (): void =>
      this.ask("sessions", "insert", { key, doc: {}, ttlMs: 1, requestId: `s${++this.requests}` }, (answer) => {
        if (answer.kind !== "ok" && answer.code === "EXISTS" && !this.clocksJump)
          this.violations.push("the key of an expired session could not be reused");
        this.again(() => this.signIn(client));
      });
    this.connection.after(newsMs, () => lookAnywhere(take));
  }
}

function numberIn(lines: unknown, field: string): number | undefined {
  const value = Array.isArray(lines) ? (lines as readonly (Body | undefined)[])[0]?.[field] : undefined;
  return typeof value === "number" ? value : undefined;
}

function docIn(body: Body): Body {
  const row = (body.row ?? body) as Body | null;
  return (row?.doc as Body | undefined) ?? {};
}
