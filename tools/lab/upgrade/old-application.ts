// An application that uses the 0.4 client library before, during and after an upgrade. It transfers amounts between
// accounts without pause, so that transactions are open whenever a machine stops. Each transfer also inserts a receipt.

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import type { Client, connect, FaultError } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { Cleanup } from "../live/cleanup.js";
import { closedLoop } from "../live/loops.js";
import { collect } from "../workload/run.js";
import type { CheckResult } from "../workload/verdict.js";

const accounts = 12;
const callers = 2;
const quotaRows = 5;
const deadline = { deadlineMs: 20_000 };

export class OldApplication {
  /** Keys of the receipts of acknowledged transfers. */
  readonly acknowledged: string[] = [];
  /** The number of failed transfers for each error code. */
  readonly failures: Record<string, number> = {};
  private attempts = 0;
  private isRunning = true;
  private transfers: Promise<void> = Promise.resolve();

  private constructor(private readonly connectAgain: () => Promise<Client>) {}

  /** Also creates a unique index and a full quota, which must still be enforced after the upgrade. */
  static async start(cleanup: Cleanup, build: string, url: string, random: Random): Promise<OldApplication> {
    const library: { connect: typeof connect } = await import(pathToFileURL(join(build, "dist/cluster/index.js")).href);
    const application = new OldApplication(async () => {
      const client = await library.connect(url);
      cleanup.later(() => client.close());
      return client;
    });
    const db = await application.connectAgain();
    for (const name of ["accounts", "receipts", "users", "limited"])
      await db.admin.createTable({ name, fragments: 3, ...deadline });
    for (let key = 0; key < accounts; key++) await db.table("accounts").put(`${key}`, { balance: 0 }, deadline);
    for (let key = 0; key < quotaRows; key++) await db.table("limited").put(`tenant/${key}`, {}, deadline);
    await db.admin.createIndex({ table: "receipts", name: "by-payer", fields: "from", ...deadline });
    await db.admin.createIndex({ table: "users", name: "by-mail", fields: "mail", unique: true, ...deadline });
    await db.table("users").put("first", { mail: "taken" }, deadline);
    await db.admin.setQuota({ group: "tenant", rows: quotaRows, keys: ["limited:tenant/*"], ...deadline });
    application.transfers = closedLoop(
      callers,
      () => application.isRunning && !cleanup.hasStarted(),
      () =>
        application.transfer(db, random).catch((error: FaultError) => {
          application.failures[error.code] = (application.failures[error.code] ?? 0) + 1;
          return sleep(100);
        }),
    );
    return application;
  }

  /** Stops the transfers and verifies the data through a new 0.4 client. */
  async finish(): Promise<CheckResult> {
    this.isRunning = false;
    await this.transfers;
    const db = await this.connectAgain();
    const receipts = await collect(db.table("receipts").scan(deadline));
    const balances = await collect(db.table("accounts").scan(deadline));
    const count = (field: string, key: unknown): number => receipts.filter(({ doc }) => doc[field] === key).length;
    const stored = new Set(receipts.map(({ key }) => key));
    const violations = this.acknowledged.filter((key) => !stored.has(key)).map((key) => `${key} was lost`);
    const expect = (what: string, actual: unknown, expected: unknown): void => {
      if (actual !== expected) violations.push(`${what}: expected ${expected}, found ${actual}`);
    };
    expect("accounts", balances.length, accounts);
    for (const { key, doc } of balances) {
      expect(`balance of ${key}`, doc.balance, count("to", key) - count("from", key));
      const indexed = await collect(db.table("receipts").scan({ filter: { from: key }, ...deadline }));
      expect(`indexed receipts of ${key}`, indexed.length, count("from", key));
    }
    const insert = (table: string, key: string, mail = ""): Promise<string> =>
      db
        .table(table)
        .insert(key, { mail }, deadline)
        .then(
          () => "ok",
          (error: FaultError) => error.code,
        );
    expect("index", String((await db.cluster.explain("receipts", { from: "0" })).indexes), "by-payer");
    expect("duplicate value", await insert("users", "second", "taken"), "EXISTS");
    expect("new unique value", await insert("users", "third", "free"), "ok");
    expect("insert beyond the quota", await insert("limited", "tenant/extra"), "NOT_POSSIBLE");
    return { checker: "0.4 client", unit: "transfers", needed: 50, judged: this.acknowledged.length, violations };
  }

  private async transfer(db: Client, random: Random): Promise<void> {
    const key = `transfer-${++this.attempts}`;
    const payer = random.below(accounts);
    const [from, to] = [`${payer}`, `${(payer + 1 + random.below(accounts - 1)) % accounts}`];
    await db.transact(
      [
        { table: "accounts", op: "change", key: from, change: { balance: { add: -1 } } },
        { table: "accounts", op: "change", key: to, change: { balance: { add: 1 } } },
        { table: "receipts", op: "insert", key, doc: { from, to } },
      ],
      deadline,
    );
    this.acknowledged.push(key);
  }
}
