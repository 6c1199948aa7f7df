// Cross-fragment transaction workloads for the simulator and live runs: bank transfers, list appends, and on-call
// doctors (write skew).
// - The total balance is constant, and no transfer is applied partially or twice.
// - The history is strictly serializable.

import type { Random } from "../../../../src/base/kernel/random.js";
import type { CheckResult } from "../verdict.js";
import { type Body, type Connection, ScriptedClients } from "./connection.js";
import type { Ending } from "./history.js";
import { checkSerializable, type ListTransaction } from "./serializable.js";

const thinkMs = 250;
const accounts = 6;
const lists = 5;
const pairs = 2;
const startMoney = 100;

export const transactionTable = { name: "accounts", partitioning: "range", partitions: 30, sorts: 0 } as const;
/** Account, list and doctor keys are interleaved, so that splits separate related rows. */
const accountKey = (index: number): number => 1 + 5 * index;
const listKey = (index: number): number => 2 + 5 * index;
const doctorKey = (pair: number, who: number): number => 3 + 5 * pair + 11 * who;

interface Row {
  readonly version: number;
  readonly doc: Body;
}

export class Transactions extends ScriptedClients {
  private readonly violations: string[] = [];
  private readonly listed: ListTransaction[] = [];
  private readonly transfers = new Map<string, Ending>();
  private judged = 0;
  private made = 0;
  private finalLists = new Map<string, readonly string[]>();

  /** `lateTries`: duplicate requests may arrive late, so a rejected transaction may still commit. */
  constructor(
    connection: Connection,
    random: Random,
    private readonly lateTries: boolean,
  ) {
    super(connection, random, thinkMs);
  }

  open(): void {
    for (let at = 0; at < accounts; at++) this.put(accountKey(at), { money: startMoney, log: [] });
    for (let at = 0; at < lists; at++) this.put(listKey(at), { list: [] });
    for (let pair = 0; pair < pairs; pair++) for (const who of [0, 1]) this.put(doctorKey(pair, who), { on: 1 });
  }

  private put(key: number, doc: Body): void {
    this.busy++;
    this.ask("accounts", "put", { key, doc, requestId: `t${++this.made}` }, () => {
      this.busy--;
      if (--this.unmade === 0) this.begin();
    });
  }

  private unmade = accounts + lists + 2 * pairs;

  private begin(): void {
    for (let client = 0; client < 3; client++) this.start(() => this.transfer());
    for (let client = 0; client < 3; client++) this.start(() => this.append());
    for (let pair = 0; pair < pairs; pair++) for (const who of [0, 1]) this.start(() => this.leave(pair, who));
  }

  private transfer(): void {
    const from = this.random.below(accounts);
    const to = (from + 1 + this.random.below(accounts - 1)) % accounts;
    const by = 1 + this.random.below(60);
    const name = `x${++this.made}`;
    const side = (key: number, add: number): Body => ({
      ...{ table: "accounts", op: "change", key },
      change: { money: { add, min: 0 }, log: { append: name } },
    });
    this.transfers.set(name, "unknown");
    this.transact([side(accountKey(from), -by), side(accountKey(to), by)], (ending) => {
      this.transfers.set(name, ending);
      this.again(() => this.transfer());
    });
  }

  /** Reads two lists and appends to one or both if neither has changed. Occasionally just reads one list. */
  private append(): void {
    const first = this.random.below(lists);
    const chosen = [first, (first + 1 + this.random.below(lists - 1)) % lists].slice(
      0,
      this.random.below(4) === 0 ? 1 : 2,
    );
    const begunMs = this.connection.nowMs();
    const name = `l${++this.made}`;
    this.readAll(chosen.map(listKey), (rows) => {
      if (rows === undefined) return this.again(() => this.append());
      const reads = new Map(chosen.map((list, at) => [String(list), listIn(rows[at])]));
      const [only] = chosen;
      const note = (ending: ListTransaction["ending"], appends: ReadonlyMap<string, string>): void => {
        const endedMs = ending === "ok" ? this.connection.nowMs() : Number.POSITIVE_INFINITY;
        this.listed.push({ name, reads, appends, begunMs, endedMs, ending });
        this.again(() => this.append());
      };
      if (chosen.length === 1 && only !== undefined) return note("ok", new Map());
      const written = chosen.filter((_list, at) => at > 0 || this.random.next() < 0.5);
      const ops = chosen.map((list, at) => ({
        ...{ table: "accounts", key: listKey(list), ifVersion: rows[at]?.version ?? 0 },
        ...(written.includes(list) ? { op: "change", change: { list: { append: name } } } : { op: "check" }),
      }));
      this.consider(() =>
        this.transact(ops, (ending) => note(ending, new Map(written.map((list) => [String(list), name])))),
      );
    });
  }

  /** A doctor goes off call if the other is on call, and later returns. */
  private leave(pair: number, who: number): void {
    const keys = [doctorKey(pair, who), doctorKey(pair, 1 - who)];
    this.readAll(keys, (rows) => {
      const [own, other] = rows ?? [];
      const next = (): void => this.again(() => this.leave(pair, who));
      if (own === undefined || other === undefined) return next();
      const isOn = own.doc.on === 1;
      if (isOn && other.doc.on !== 1) return next();
      const check = { table: "accounts", op: "check", key: keys[1], ifVersion: other.version };
      const change = { table: "accounts", op: "put", key: keys[0], doc: { on: isOn ? 0 : 1 }, ifVersion: own.version };
      this.consider(() => this.transact([change, check], next));
    });
  }

  /** Adds think time between read and write, so that transactions interleave. */
  private consider(write: () => void): void {
    this.connection.after(this.random.next() * thinkMs, write);
  }

  /** Reads rows sequentially. Passes undefined to `done` if a read fails. */
  private readAll(keys: readonly number[], done: (rows: readonly Row[] | undefined) => void, rows: Row[] = []): void {
    const key = keys[rows.length];
    if (key === undefined) return done(rows);
    this.ask("accounts", "get", { key }, (answer) => {
      if (answer.kind !== "ok") return done(undefined);
      rows.push((answer.body.row ?? { version: 0, doc: {} }) as unknown as Row);
      this.readAll(keys, done, rows);
    });
  }

  /** Reads and checks the final state. Writers must have stopped, so that the reads form a snapshot. */
  finish(): void {
    this.busy++;
    const money = Array.from({ length: accounts }, (_, at) => accountKey(at));
    const others = Array.from({ length: lists }, (_, at) => listKey(at));
    const doctors = Array.from({ length: pairs }, (_, pair) => [doctorKey(pair, 0), doctorKey(pair, 1)]).flat();
    this.readAll([...money, ...others, ...doctors], (rows) => {
      this.busy--;
      if (rows === undefined) return void this.violations.push("the accounts could not be read");
      this.judgeMoney(rows.slice(0, accounts));
      this.finalLists = new Map(rows.slice(accounts, accounts + lists).map((row, at) => [String(at), listIn(row)]));
      const calls = rows.slice(accounts + lists);
      for (let pair = 0; pair < pairs; pair++)
        if (calls[2 * pair]?.doc.on !== 1 && calls[2 * pair + 1]?.doc.on !== 1)
          this.violations.push(`no doctor of pair ${pair} is on call`);
    });
  }

  private judgeMoney(rows: readonly Row[]): void {
    const sum = rows.reduce((total, { doc }) => total + Number(doc.money), 0);
    if (sum !== accounts * startMoney)
      this.violations.push(`the balances total ${sum} instead of ${accounts * startMoney}`);
    const seen = rows.flatMap(({ doc }) => (doc.log ?? []) as readonly string[]);
    for (const [name, ending] of this.transfers) {
      const times = seen.filter((one) => one === name).length;
      this.judged++;
      const isWrong = ending === "ok" ? times !== 2 : ending === "fail" ? times !== 0 : times !== 0 && times !== 2;
      if (isWrong) this.violations.push(`transfer ${name} has outcome ${ending} but appears in ${times} accounts`);
    }
  }

  verdicts(): readonly CheckResult[] {
    const { judged, violations } = this;
    return [
      { checker: "bank transfers and write skew", unit: "transfers", judged, needed: 1, violations },
      checkSerializable(this.listed, this.finalLists, 1),
    ];
  }

  private transact(ops: readonly Body[], done: (ending: Ending) => void): void {
    this.ask("_cluster", "transact", { ops, requestId: `t${++this.made}` }, ({ kind }) =>
      done(kind === "fail" && this.lateTries ? "unknown" : kind),
    );
  }
}

function listIn(row: Row | undefined): readonly string[] {
  return (row?.doc.list ?? []) as readonly string[];
}
