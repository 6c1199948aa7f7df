// Restores at 20 random times during transfers, expiry, splits, merges and a kill of the backup, and compares each
// result with a model that knows only what the clients sent and when.

import assert from "node:assert/strict";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { restoreBackup } from "../../cluster/backup/restore.js";
import { type Client, FaultError } from "../../cluster/client/index.js";
import { until } from "../../cluster/nats-server/until.js";
import { seededRandom } from "../../src/base/kernel/random.js";
import { Commands } from "../cluster/backup/continuous/support.js";
import { GuardedCluster } from "./guarded-cluster.js";

const tables = ["accounts", "funds", "sessions"] as const;
const accounts = 12;
const workers = 4;
const restores = 20;
const deadlineMs = 60_000;

/** One transaction: it moves money, counts itself in its worker's row, and opens a session. */
interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
  readonly session: string;
  readonly ttlMs: number;
  readonly sentMs: number;
  readonly acknowledgedMs: number;
}

type Contents = Record<string, Record<string, number>>;

describe("point-in-time restore", () => {
  const siege = new GuardedCluster();
  const seed = Number(process.env.SEED ?? Date.now() % 1e6);
  const random = seededRandom(seed);
  const below = (count: number): number => Math.floor(random.next() * count);
  const history: Transfer[][] = Array.from({ length: workers }, () => []);
  const reshapes = { split: 0, merge: 0 };
  const expiries = new Map<unknown, Date | undefined>();
  let isRunning = true;
  let commands: Commands | undefined;
  after(() => {
    isRunning = false;
    commands?.close();
    return siege.close();
  });

  async function transferRepeatedly(db: Client, done: Transfer[], worker: number): Promise<void> {
    while (isRunning) {
      const [from, to, amount] = [`a${below(accounts)}`, `a${below(accounts)}`, 1 + below(100)];
      const [session, ttlMs] = [`${worker}-${done.length}`, below(10) === 0 ? 3_600_000 : 100 + below(400)];
      const sentMs = Date.now();
      await db.transact(
        [
          { table: "accounts", op: "change", key: from, change: { n: { add: -amount } }, upsert: true },
          { table: "funds", op: "change", key: to, change: { n: { add: amount } }, upsert: true },
          { table: "funds", op: "put", key: `worker${worker}`, doc: { n: done.length + 1 } },
          { table: "sessions", op: "put", key: session, doc: { n: amount }, ttlMs },
        ],
        { deadlineMs },
      );
      done.push({ from, to, amount, session, ttlMs, sentMs, acknowledgedMs: Date.now() });
    }
  }

  async function reshapeRepeatedly(db: Client): Promise<void> {
    for (let turn = 0; isRunning; turn++, await sleep(100)) {
      const table = turn % 2 === 0 ? "accounts" : "funds";
      const ids = (await db.cluster.fragments(table)).map(({ id }) => id);
      const kind = ids.length > 2 ? "merge" : "split";
      // The first fragment may have shrunk to one key, which cannot be split.
      const [left = 0, right = 0] = ids.slice(below(kind === "split" ? ids.length : ids.length - 1));
      try {
        await (kind === "split" ? db.admin.split({ table, fragment: left }) : db.admin.merge({ table, left, right }));
        reshapes[kind]++;
      } catch (error) {
        if (!(error instanceof FaultError)) throw error;
      }
    }
  }

  /** Waits for some transfers, a split and a merge. */
  async function progress(): Promise<void> {
    const before = { ...reshapes, transfers: history.flat().length };
    const isDone = (): boolean =>
      reshapes.split > before.split && reshapes.merge > before.merge && history.flat().length > before.transfers + 100;
    assert.ok(await until(isDone, 120_000, 50), `the workload makes progress: ${JSON.stringify(reshapes)}`);
  }

  async function restoreAt(db: Client, folder: string, atMs: number): Promise<Contents> {
    const names = new Map(tables.map((name) => [name, `${name}-copy`]));
    await restoreBackup(db, { folder, atMs, tables, names, onProgress: () => undefined });
    const contents: Contents = {};
    for (const [name, copy] of names) {
      const rows: Record<string, number> = {};
      for await (const { key, doc, expiresAt } of db.table<{ n: number }>(copy).scan()) {
        rows[String(key)] = doc.n;
        assert.deepEqual(expiresAt, expiries.get(key), `seed ${seed}: the expiry time of ${key}`);
      }
      contents[name] = rows;
    }
    await Promise.all([...names.values()].map((copy) => db.admin.dropTable(copy)));
    return contents;
  }

  /** A transfer that was in progress at `atMs` may be included or not; its worker's row tells which. */
  function modelAt(atMs: number, restored: Contents): Contents {
    const model = { accounts: {}, funds: {}, sessions: {} } as Record<(typeof tables)[number], Record<string, number>>;
    for (const [worker, done] of history.entries()) {
      const count = restored.funds?.[`worker${worker}`] ?? 0;
      const least = done.filter(({ acknowledgedMs }) => acknowledgedMs < atMs).length;
      const most = done.filter(({ sentMs }) => sentMs < atMs).length;
      assert.ok(
        least <= count && count <= most,
        `seed ${seed}: ${count} transfers at ${atMs}, not ${least} to ${most}`,
      );
      if (count > 0) model.funds[`worker${worker}`] = count;
      for (const { from, to, amount, session, ttlMs } of done.slice(0, count)) {
        model.accounts[from] = (model.accounts[from] ?? 0) - amount;
        model.funds[to] = (model.funds[to] ?? 0) + amount;
        if (ttlMs > 1000) model.sessions[session] = amount;
      }
    }
    return model;
  }

  it("matches the model at 20 random times during transfers, expiry, splits and merges", async function () {
    this.timeout(600_000);
    await siege.begin({ nodes: 2, forecasters: 0 });
    const db = siege.client;
    commands = new Commands(siege.cluster.natsUrl);
    const folder = join(await siege.folder(), "backup");
    for (const name of tables) await db.admin.createTable({ name, fragments: name === "sessions" ? 1 : 2 });
    const load = Promise.all([...history.map((done, at) => transferRepeatedly(db, done, at)), reshapeRepeatedly(db)]);
    const kill = await commands.backUp(folder);
    const fromMs = Date.now();
    await progress();
    await kill("SIGKILL");
    await progress();
    const stop = await commands.backUp(folder);
    await progress();
    const toMs = Date.now();
    isRunning = false;
    await load;
    assert.equal((await stop()).code, 0);
    const last = history.flat().filter(({ ttlMs }) => ttlMs <= 1000);
    await until(() => last.every(({ acknowledgedMs, ttlMs }) => acknowledgedMs + ttlMs + 200 < Date.now()), 5000, 50);
    for await (const { key, expiresAt } of db.table("sessions").scan()) expiries.set(key, expiresAt);
    assert.ok(last.length > 0 && expiries.size > 0, "some sessions have expired, and some have not");
    const states = new Set<string>();
    for (let count = 0; count < restores; count++) {
      const atMs = fromMs + below(toMs - fromMs);
      const restored = await restoreAt(db, folder, atMs);
      assert.deepEqual(restored, modelAt(atMs, restored), `seed ${seed}, as of ${atMs}`);
      states.add(JSON.stringify(restored));
    }
    assert.ok(states.size > restores / 2, `the times have different states: ${states.size}`);
  });
});
