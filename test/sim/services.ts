// A workload of counters, sessions with a TTL and tenants with a quota.
// - A counter includes every acknowledged increment, and possibly unacknowledged ones.
// - A tenant exceeds its quota only slightly, and its reported usage is exact in the end.
// - A session that was seen to expire never reappears on any replica, and its key can be reused.

import type { Random } from "../../src/base/kernel/random.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { CheckResult } from "../../tools/lab/consistency/history.js";
import type { World } from "./world.js";

const grantedMs = 2500;
const tryTimeoutMs = 3000;
const timeoutMs = 12_000;
const pauseMs = 100;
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

type Fields = Readonly<Record<string, unknown>>;
/** `fault` is the error code, or `unknown` after a timeout. */
type Answer = { readonly body: Fields } | { readonly fault: string };

export const serviceTables = ["stock", "sessions", "notes"] as const;

export class Services {
  private readonly violations: string[] = [];
  private judged = 0;
  private running = 0;
  private stopped = false;
  private requests = 0;
  private visits = 0;
  private maybeVisits = 0;

  /** With `clocksJump`, session lifetimes are not checked. */
  constructor(
    private readonly world: World,
    private readonly random: Random,
    private readonly clocksJump: boolean,
  ) {}

  get busy(): number {
    return this.running;
  }

  open(): void {
    for (let client = 0; client < counters; client++) this.start(() => this.count(client));
    for (let client = 0; client < sessions; client++) this.start(() => this.signIn(client));
    const quota = { group: "tenant", rows: quotaRows, keys: "notes:n*" };
    this.running++;
    this.ask("_cluster", "setQuota", quota, () => {
      this.running--;
      if (!this.stopped) for (let tenant = 0; tenant < tenants; tenant++) this.start(() => this.takeNote());
    });
  }

  stop(): void {
    this.stopped = true;
  }

  /** Reads the counters for the last time. */
  finish(): void {
    this.running += 2;
    this.countNotes(countTries);
    this.ask("stock", "get", { key: "visits" }, (answer) => {
      this.running--;
      const found = "body" in answer ? docIn(answer.body).n : undefined;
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
      if ("body" in answer) this.judged++;
      if ("fault" in answer && answer.fault === "NOT_POSSIBLE" && !isNew)
        this.violations.push("a tenant at its quota may not delete");
      this.again(() => this.takeNote());
    });
  }

  /** Checks, after all writes have stopped, that the reported usage matches the rows. */
  private countNotes(tries: number): void {
    this.ask("notes", "aggregate", { aggregates: [{ fn: "count" }] }, (counted) => {
      this.ask("_cluster", "quotas", {}, (told) => {
        const rows = "body" in counted ? numberIn(counted.body.groups, "count") : undefined;
        const quota = "body" in told ? ((told.body.quotas as readonly Fields[])[0] ?? {}) : {};
        const used = numberIn([quota.rows], "used");
        const isSettled = rows !== undefined && rows === used && quota.isCounted === true;
        if (!isSettled && tries > 0) return this.world.clock.after(thinkMs, () => this.countNotes(tries - 1));
        this.running--;
        if (rows === undefined || quota.group === undefined) return;
        if (!isSettled) this.violations.push(`a tenant has ${rows} rows, and the cluster counts ${String(used)}`);
        if (rows > quotaRows + maxExcessRows)
          this.violations.push(`a tenant has ${rows} rows, and its quota is ${quotaRows}`);
      });
    });
  }

  verdict(): CheckResult {
    const { judged, violations } = this;
    return { checker: "counters and sessions", unit: "answers", judged, needed: 1, violations };
  }

  private start(loop: () => void): void {
    this.running++;
    this.world.clock.after(this.random.next() * thinkMs, loop);
  }

  private again(loop: () => void): void {
    if (this.stopped) this.running--;
    else this.world.clock.after(this.random.next() * 2 * thinkMs, loop);
  }

  private count(client: number): void {
    const isVisit = client % 2 === 0;
    const by = isVisit ? 1 : this.random.below(7) - 4;
    const body = isVisit
      ? { key: "visits", change: { n: { add: 1 } }, upsert: true }
      : { key: "book", change: { left: { add: by, min: 0 } }, upsert: true };
    this.ask("stock", "change", { ...body, returnDoc: true, requestId: `s${++this.requests}` }, (answer) => {
      if ("body" in answer) this.judged++;
      const { left } = "body" in answer ? docIn(answer.body) : {};
      if (typeof left === "number" && left < 0) this.violations.push(`a stock that may not fall below 0 is at ${left}`);
      if (isVisit && "body" in answer) this.visits++;
      else if (isVisit) this.maybeVisits++;
      this.again(() => this.count(client));
    });
  }

  /** Writes a session and polls until it has expired. */
  private signIn(client: number): void {
    const key = `user${client}`;
    const token = ++this.requests;
    this.ask("sessions", "put", { key, doc: { token }, ttlMs, requestId: `s${token}` }, (answer) => {
      if ("fault" in answer) return this.again(() => this.signIn(client));
      this.look(client, key, token, this.world.clock.nowMs);
    });
  }

  private look(client: number, key: string, token: number, sinceMs: number): void {
    const askedMs = this.world.clock.nowMs;
    this.ask("sessions", "get", { key }, (answer) => {
      const isThere = "fault" in answer || docIn(answer.body).token === token;
      if ("body" in answer) this.judged++;
      if (!isThere) return this.signOut(client, key, token);
      if ("body" in answer && !this.clocksJump && askedMs - sinceMs > longestLifeMs)
        this.violations.push(
          `a session with a TTL of ${ttlMs} ms still exists after ${Math.round(askedMs - sinceMs)} ms`,
        );
      // If all clocks were set back during a restart, the session lives correspondingly longer.
      if (this.stopped && this.clocksJump) this.running--;
      else this.world.clock.after(thinkMs, () => this.look(client, key, token, sinceMs));
    });
  }

  /** Checks that an expired session is invisible and that its key can be reused. */
  private signOut(client: number, key: string, token: number): void {
    const lookAnywhere = (next: () => void): void =>
      this.ask("sessions", "get", { key, level: "any" }, (seen) => {
        if ("body" in seen && docIn(seen.body).token === token && !this.clocksJump)
          this.violations.push(`an expired session reappeared on another replica`);
        next();
      });
    const take = (): void =>
      this.ask("sessions", "insert", { key, doc: {}, ttlMs: 1, requestId: `s${++this.requests}` }, (answer) => {
        if ("fault" in answer && answer.fault === "EXISTS" && !this.clocksJump)
          this.violations.push("the key of an expired session could not be reused");
        this.again(() => this.signIn(client));
      });
    this.world.clock.after(newsMs, () => lookAnywhere(take));
  }

  /** Retries until there is a reply or the request times out. */
  private ask(table: string, op: string, body: Fields, done: (answer: Answer) => void): void {
    const untilMs = this.world.clock.nowMs + timeoutMs;
    const subject = table === "_cluster" ? subjects.cluster(op) : subjects.query(table, op);
    const attempt = (): void => {
      const asked = { ...body, deadlineMs: grantedMs };
      this.world.network.ask("s0", subject, asked, tryTimeoutMs, (outcome) => {
        const answer = outcome.kind === "answer" ? (outcome.body as Fields) : {};
        const fault = outcome.kind === "answer" ? (answer.fault as Fields | undefined)?.code : "UNAVAILABLE";
        if (fault === undefined) return done({ body: answer });
        const isFinal = fault === "EXISTS" || fault === "CONFLICT" || fault === "NOT_FOUND" || fault === "NOT_POSSIBLE";
        if (isFinal || this.world.clock.nowMs > untilMs) return done({ fault: String(fault) });
        this.world.clock.after(pauseMs, attempt);
      });
    };
    attempt();
  }
}

function numberIn(lines: unknown, field: string): number | undefined {
  const value = Array.isArray(lines) ? (lines as readonly (Fields | undefined)[])[0]?.[field] : undefined;
  return typeof value === "number" ? value : undefined;
}

function docIn(body: Fields): Fields {
  const row = (body.row ?? body) as Fields | null;
  return (row?.doc as Fields | undefined) ?? {};
}
