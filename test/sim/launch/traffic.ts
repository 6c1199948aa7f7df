// Sends a launch's requests through the routers at fixed rates, and records what became of them.
// Rows and writes are chosen by low-discrepancy sequences. A scaled sample holds few requests, so random choices would
// make it far noisier than a real one.

import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { World } from "../world.js";
import { type Burst, keyOf, type Row, type Scenario, totalRate } from "./scenario.js";

export const table = "t";
const deadlineMs = 1000;
/** Every request has ended after this time. */
export const drainMs = 3 * deadlineMs;
/** The two-dimensional generalization of the golden ratio (Roberts, 2018). */
const [rowStep, writeStep] = [0.7548776662466927, 0.5698402909980532];

export interface Sent {
  /** Since the load began. */
  readonly atMs: number;
  readonly isHot: boolean;
  isServed: boolean;
}

interface Writes {
  latest: { readonly version: number; readonly n: number };
  /** Writes that failed, and may have been applied. */
  readonly uncertain: Set<number>;
}

export function docOf({ rowBytes }: Scenario, n: number): object {
  return { n, text: "x".repeat(rowBytes - 16) };
}

export class Traffic {
  readonly sent: Sent[] = [];
  private readonly wrong: string[] = [];
  private readonly writes = new Map<Row, Writes>();
  readonly startMs: number;

  constructor(
    private readonly world: World,
    private readonly scenario: Scenario,
  ) {
    this.startMs = world.clock.nowMs;
    this.drive("baseRate", 0);
    if (scenario.case !== "absent") this.drive("eventRate", scenario.eventAtMs);
    for (const burst of scenario.bursts ?? []) this.burst(burst);
  }

  /** Compares the table's final rows with the acknowledged writes. */
  losses(found: readonly unknown[]): string[] {
    const values = new Map(found.map(fieldsOf).map(({ key, doc }) => [String(key), Number(fieldsOf(doc).n)]));
    const { rows } = this.scenario;
    const lost = rows.flatMap((row) => {
      const key = String(keyOf(this.scenario, row));
      const [n, { latest, uncertain }] = [values.get(key), this.writesOf(row)];
      return n === latest.n || uncertain.has(n ?? -1) ? [] : [`${key} has write ${n} instead of ${latest.n}`];
    });
    return [...this.wrong, ...lost, ...(found.length > rows.length ? ["the table has too many rows"] : [])];
  }

  private drive(rate: "baseRate" | "eventRate", fromMs: number): void {
    const rows = this.scenario.rows.filter((row) => row[rate] > 0);
    const total = totalRate(rows, rate);
    const offset = this.world.random.fork(rate).next();
    const rowAt = (share: number): Row => {
      let left = share * total;
      for (const row of rows) {
        left -= row[rate];
        if (left < 0) return row;
      }
      return rows.at(-1) as Row;
    };
    const schedule = (count: number): void => {
      const atMs = fromMs + (1000 * count) / total;
      if (atMs >= this.scenario.endAtMs) return;
      this.world.clock.at(this.startMs + atMs, () => {
        this.send(rowAt((offset + count * rowStep) % 1), (count * writeStep) % 1 < this.scenario.writeShare, atMs);
        schedule(count + 1);
      });
    };
    if (total > 0) schedule(0);
  }

  private burst({ tenant, fromMs, toMs, rate }: Burst): void {
    const rows = this.scenario.rows.filter((row) => row.tenant === tenant);
    const random = this.world.random.fork(`burst ${tenant} ${fromMs}`);
    const schedule = (atMs: number): void => {
      if (atMs >= toMs) return;
      this.world.clock.at(this.startMs + atMs, () => {
        this.send(rows[random.below(rows.length)] as Row, false, atMs);
        schedule(atMs + 1000 / rate);
      });
    };
    schedule(fromMs);
  }

  private send(row: Row, isWrite: boolean, atMs: number): void {
    const { scenario, world } = this;
    const sent: Sent = { atMs, isHot: row.tenant === scenario.hotTenant, isServed: false };
    const n = this.sent.push(sent);
    const key = keyOf(scenario, row);
    const body = { key, deadlineMs, ...(isWrite && { doc: docOf(scenario, n), requestId: `w${n}` }) };
    const writes = this.writesOf(row);
    const acknowledged = writes.latest.version;
    if (isWrite) writes.uncertain.add(n);
    world.network.ask("u0", subjects.query(table, isWrite ? "put" : "get"), body, drainMs, (outcome) => {
      const answer = outcome.kind === "answer" ? fieldsOf(outcome.body) : undefined;
      if (answer === undefined || answer.fault !== undefined) return;
      sent.isServed = true;
      const version = Number(isWrite ? answer.version : fieldsOf(answer.row).version);
      if (!(version >= acknowledged)) this.wrong.push(`${key} had version ${version} after ${acknowledged}`);
      writes.uncertain.delete(n);
      if (isWrite && version > writes.latest.version) writes.latest = { version, n };
    });
  }

  private writesOf(row: Row): Writes {
    const writes = this.writes.get(row) ?? { latest: { version: 0, n: 0 }, uncertain: new Set() };
    this.writes.set(row, writes);
    return writes;
  }
}
