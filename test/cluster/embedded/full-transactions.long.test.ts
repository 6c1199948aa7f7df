// Range conditions, a function's own writes, priority and `updateFirst` on a real cluster, with several clients.

import assert from "node:assert/strict";
import { setTimeout as pause } from "node:timers/promises";
import {
  type Client,
  connect,
  type EmbeddedCluster,
  type PageOptions,
  type Row,
  startCluster,
  type TransactionTable,
} from "../../../cluster/index.js";
import { seededRandom } from "../../../src/base/kernel/random.js";

const patient = { deadlineMs: 60_000 };
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);

describe("full transactions on a real cluster", function () {
  this.timeout(180_000);
  let cluster: EmbeddedCluster;
  let db: Client;
  const clients: Client[] = [];
  const clientOf = (at: number): Client => clients[at % clients.length] as Client;

  before(async () => {
    cluster = await startCluster({ nodes: 2 });
    for (const _ of upTo(4)) clients.push(await connect(cluster.url));
    db = clientOf(0);
    await db.admin.createTable({ name: "members", key: { partition: "string", sort: "string" }, fragments: 2 });
    await db.admin.createTable({ name: "accounts", fragments: 4 });
    await db.admin.createTable({ name: "jobs", partitioning: "range", key: "number", splitAt: [30] });
  });
  after(async () => {
    await Promise.all(clients.map((client) => client.close()));
    await cluster?.stop();
  });

  /** Runs `write` in a loop until `work` has finished, and returns the result of `work`. */
  async function during<T>(write: (turn: number) => Promise<unknown>, writers: number, work: () => Promise<T>) {
    let [isOver, turns] = [false, 0];
    const loops = upTo(writers).map(async () => {
      while (!isOver) await write(turns++);
    });
    try {
      return await work();
    } finally {
      isOver = true;
      await Promise.all(loops);
    }
  }

  it("admits exactly five of forty members who join at once", async () => {
    const join = (client: Client, team: string, name: string) =>
      client.transact(async (tx) => {
        let members = 0;
        for await (const _ of tx.table("members").scan({ partition: team })) members++;
        if (members < 5) await tx.table("members").insert([team, name], {});
        return members < 5;
      }, patient);
    await db.table("members").put(["red", "founder"], { visits: 0 });
    const visit = () =>
      clientOf(1)
        .table("members")
        .change(["red", "founder"], { visits: { add: 1 } }, patient);
    const joined = await during(visit, 1, () => Promise.all(upTo(40).map((at) => join(clientOf(at), "red", `m${at}`))));
    assert.equal(joined.filter(Boolean).length, 4);
    assert.equal((await db.table("members").page({ partition: "red" })).rows.length, 5);
  });

  it("shows a function the same rows and pages as a reader sees after its commit", async () => {
    await db.admin.createTable({ name: "drafts", fragments: 3 });
    const random = seededRandom(5);
    const keys = upTo(12).map((at) => `k${at}`);
    const queries: PageOptions[] = [
      { limit: 3 },
      { limit: 2, reverse: true, filter: { n: { ge: 2 } } },
      { limit: 2, orderBy: { field: "n", direction: "desc" }, fields: ["tag"] },
      { limit: 1, orderBy: { field: "n" }, filter: { tag: { exists: true } } },
    ];
    const plain = (row: Row<object> | null) => row && [row.key, row.doc];
    const read = async (table: Pick<TransactionTable, "page" | "getMany">) => {
      const pages: unknown[] = [(await table.getMany(keys)).map(plain)];
      for (const query of queries) {
        const rows: Row<object>[] = [];
        for (let page = await table.page(query); ; page = await table.page({ ...query, cursor: page.cursor })) {
          assert.ok(page.rows.length === query.limit || (page.cursor === null && page.rows.length < 3));
          rows.push(...page.rows);
          if (page.cursor === null) break;
        }
        pages.push(rows.map(plain));
      }
      return pages;
    };
    for (const round of upTo(6)) {
      const seen = await db.transact(async (tx) => {
        const table = tx.table("drafts");
        for (const _ of upTo(8)) {
          const [key, n] = [`k${random.below(keys.length)}`, random.below(5)];
          const writes = [
            () => table.put(key, { n, tag: round }),
            () => table.update(key, { n: n || null, tag: round }, { upsert: true }),
            () => table.change(key, { n: { add: n } }, { upsert: true }),
            () => table.delete(key),
            async () => (await table.get(key)) ?? table.insert(key, { n }),
          ];
          await writes[random.below(writes.length)]?.();
        }
        return read(table);
      }, patient);
      assert.deepEqual(seen, await read(db.table("drafts")));
    }
  });

  it("reports a write that cannot succeed at the next read, and accepts the version of an own write", async () => {
    await db.table("accounts").put("taken", { n: 1 });
    const twice = db.transact(async (tx) => {
      await tx.table("accounts").insert("taken", {});
      await tx.table("accounts").get("taken");
      assert.fail("the read succeeded");
    });
    await assert.rejects(twice, { code: "EXISTS", message: /row "taken" of table accounts/ });
    await db.transact(async (tx) => {
      const table = tx.table("accounts");
      await table.change("taken", { n: { add: 1 } });
      await table.update("taken", { seen: true }, { ifVersion: (await table.get("taken"))?.version ?? 0 });
    });
    assert.deepEqual((await db.table("accounts").get("taken"))?.doc, { n: 2, seen: true });
  });

  it("notices a phantom among more rows than a commit lists, but not beyond the rows that were read", async () => {
    const members = db.table("members");
    await members.batch(upTo(300).map((at) => ({ op: "put", key: ["big", `m${1000 + at}`], doc: {} })));
    const countWith = async (intruder: string, maxRows: number): Promise<number[]> => {
      const counts: number[] = [];
      await db.transact(async (tx) => {
        counts.push((await tx.table("members").scan({ partition: "big", limit: 70, maxRows })).length);
        if (counts.length === 1) await members.put(["big", intruder], {});
        await tx.table("accounts").put("count", { counts });
      }, patient);
      return counts;
    };
    assert.deepEqual(await countWith("m1100x", 1000), [300, 301]);
    assert.deepEqual(await countWith("m1200x", 100), [100]);
    assert.deepEqual(await countWith("m1050x", 100), [100, 100]);
  });

  it("reads a scan that the function returns unawaited before the commit, and refuses later ones", async () => {
    await db.table("members").put(["late", "a"], { n: 0 });
    const { rows, page, table } = await db.transact(async (tx) => {
      const table = tx.table("members");
      await table.change(["late", "a"], { n: { add: 1 } });
      return { table, rows: table.scan({ partition: "late" }), page: table.page({ partition: "late" }) };
    }, patient);
    assert.deepEqual([(await rows)[0]?.doc, (await page).rows[0]?.doc], [{ n: 1 }, { n: 1 }]);
    for (const read of [() => table.scan(), () => table.page(), () => table.get(["late", "a"])])
      await assert.rejects(async () => read(), { code: "NOT_POSSIBLE", message: /has ended/ });
  });

  it("does not count scanned rows as steps when it reads its updates of them", async () => {
    await db.table("members").batch(upTo(600).map((at) => ({ op: "put", key: ["many", `m${at}`], doc: { n: 0 } })));
    const sums: number[] = [];
    await db.transact(async (tx) => {
      const table = tx.table<{ n: number }>("members");
      for await (const { key } of table.scan({ partition: "many" })) await table.change(key, { n: { add: 1 } });
      sums.push((await table.scan({ partition: "many" })).reduce((sum, { doc }) => sum + doc.n, 0));
      if (sums.length === 1) await db.table("members").put(["many", "m7"], { n: 5 });
    }, patient);
    assert.deepEqual(sums, [600, 605]);
  });

  for (const order of [{}, { reverse: true }, { orderBy: { field: "n", direction: "desc" } }] as const)
    it(`repeats a read-only page only for a phantom within it, in the order ${JSON.stringify(order)}`, async () => {
      const members = db.table("members");
      await members.batch([1, 2, 4, 6, 8, 9].map((n) => ({ op: "put", key: ["paged", `${n}`], doc: { n } })));
      const query = { partition: "paged", limit: 2, ...order };
      const { cursor } = await members.page(query);
      const runsWith = async (n: number): Promise<number> => {
        let runs = 0;
        await db.transact(async (tx) => {
          await tx.table("members").page({ ...query, cursor });
          if (++runs > 1) return;
          const key = ["paged", "orderBy" in order ? "x" : `${n}`];
          await members.put(key, { n });
          await members.delete(key);
        }, patient);
        return runs;
      };
      assert.deepEqual([await runsWith(1.5), await runsWith(5), await runsWith(8.5)], [1, 2, 1]);
    });

  it("accepts a filter in updateFirst that does not fit into a message once per candidate", async () => {
    const members = db.table("members");
    await members.batch(upTo(9).map((at) => ({ op: "put", key: ["wide", `${at}`], doc: {} })));
    const filter = { text: { ne: "x".repeat(200_000) } };
    assert.deepEqual((await members.updateFirst({ partition: "wide", filter, patch: {}, ...patient }))?.key, [
      "wide",
      "0",
    ]);
  });

  it("gives a slow function its turn on a row that plain writes keep changing, and loses none of them", async () => {
    const accounts = clientOf(1).table("accounts");
    await accounts.put("hot", { n: 0 });
    let [added, runs] = [0, 0];
    const add = () => accounts.change("hot", { n: { add: 1 } }, patient).then(() => added++);
    await during(add, 2, () =>
      db.transact(async (tx) => {
        runs++;
        const row = await tx.table<{ n: number }>("accounts").get("hot");
        await pause(100);
        await tx.table("accounts").put("hot", { n: (row?.doc.n ?? 0) + 1_000_000 });
      }, patient),
    );
    assert.deepEqual((await accounts.get("hot"))?.doc, { n: 1_000_000 + added });
    assert.ok(runs <= 6, `${runs} runs`);
  });

  it("sums forty busy accounts, by key and with a scan", async () => {
    const names = upTo(40).map((at) => `a${at}`);
    await db.table("accounts").batch(names.map((key) => ({ op: "put", key, doc: { balance: 100 } })));
    const transfer = (turn: number) =>
      clientOf(1 + (turn % 3)).transact(
        [-1, 1].map((add, at) => {
          return {
            table: "accounts",
            op: "change",
            key: `a${(turn * 7 + at * 13) % 40}`,
            change: { balance: { add } },
          };
        }),
        patient,
      );
    const total = (rows: readonly (Row<{ balance: number }> | null)[]) =>
      rows.reduce((sum, row) => sum + (row?.doc.balance ?? 0), 0);
    const sums = await during(transfer, 6, async () => [
      await db.transact(async (tx) => {
        const rows = [];
        for (const name of names) rows.push(await tx.table<{ balance: number }>("accounts").get(name));
        return total(rows);
      }, patient),
      await db.transact(async (tx) => total(await tx.table<{ balance: number }>("accounts").scan()), patient),
    ]);
    assert.deepEqual(sums, [4000, 4000]);
  });

  it("hands each job to one of eight workers, and then returns null", async () => {
    await db.table("jobs").batch(upTo(60).map((key) => ({ op: "put", key, doc: { state: "new", rank: key % 20 } })));
    const take = (client: Client, more: object = {}) =>
      client.table("jobs").updateFirst({ filter: { state: "new" }, patch: { state: "taken" }, ...patient, ...more });
    const first = await take(db, { requestId: "first", orderBy: { field: "rank", direction: "desc" } });
    assert.deepEqual(first, await db.table("jobs").get(59));
    assert.deepEqual([first?.doc, (await take(db))?.key], [{ state: "taken", rank: 19 }, 0]);
    const taken: unknown[] = [];
    const work = async (client: Client): Promise<void> => {
      for (let job = await take(client); job !== null; job = await take(client)) taken.push(job.key);
    };
    await Promise.all(upTo(8).map((at) => work(clientOf(at))));
    assert.deepEqual(
      taken.map(Number).sort((a, b) => a - b),
      upTo(59).slice(1),
    );
    assert.deepEqual(
      await take(clientOf(1), { requestId: "first", orderBy: { field: "rank", direction: "desc" } }),
      first,
    );
  });
});
