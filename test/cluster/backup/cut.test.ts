// Ordinary backups of a simulated cluster whose transactions keep running.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { contentsOf, historyOf } from "../../../cluster/backup/contents.js";
import { decodePending } from "../../../cluster/backup/continuous/pending.js";
import { readBackup, readChain } from "../../../cluster/backup/manifest.js";
import { takeBackup } from "../../../cluster/backup/take.js";
import { type Client, FaultError } from "../../../cluster/client/index.js";
import { simulate } from "./simulated.js";
import { backUp } from "./support.js";

/** Inserts each key into both tables in one transaction. */
function writePairs(db: Client): { readonly acknowledged: number[]; stop(): Promise<unknown> } {
  const acknowledged: number[] = [];
  let [next, isStopped] = [0, false];
  const write = async (): Promise<void> => {
    while (!isStopped) {
      const key = next++;
      await db.transact(["a", "b"].map((table) => ({ op: "put", table, key, doc: {} }) as const));
      acknowledged.push(key);
      await sleep(10);
    }
  };
  const writing = Promise.all([write(), write()]);
  return {
    acknowledged,
    stop() {
      isStopped = true;
      return writing;
    },
  };
}

async function keysIn(folder: string, table: string): Promise<ReadonlySet<unknown>> {
  const keys = new Set();
  for await (const rows of contentsOf(historyOf(await readChain(folder), table)))
    for (const { key } of rows) keys.add(key);
  return keys;
}

describe("the cut of a backup", function () {
  this.timeout(60_000);

  for (const holdVersion of [false, true])
    it(`divides no transaction and loses none in a chain${holdVersion ? ", at the previous cluster version" : ""}`, () =>
      simulate(
        async ({ db, root }) => {
          for (const name of ["a", "b"]) await db.admin.createTable({ name, key: "number", fragments: 2 });
          db.admin.pauseTransactions = () => assert.fail("a backup must not pause transactions");
          db.cluster.publications = async () => [];
          const pairs = writePairs(db);
          let [folder, carried]: [string | undefined, number] = [undefined, 0];
          for (let link = 0; link < 5; link++) {
            await sleep(50);
            const before = [...pairs.acknowledged];
            folder = await backUp(db, root, ["a", "b"], folder);
            const [a, b] = [await keysIn(folder, "a"), await keysIn(folder, "b")];
            assert.deepEqual(a, b);
            assert.deepEqual(
              before.filter((key) => !a.has(key)),
              [],
            );
            const { tables, bookmark } = (await readBackup(folder)).manifest;
            assert.equal(tables[0]?.full, link === 0);
            carried += decodePending(bookmark?.pending ?? "").transactions.length;
          }
          await pairs.stop();
          assert.ok(carried > 0, "some transactions were read but came after a cut");
        },
        { holdVersion },
      ));

  it("does not wait for an unavailable table outside the backup, but fails for one in it", () =>
    simulate(async (site) => {
      const { db, root } = site;
      for (const name of ["a", "b"]) await db.admin.createTable({ name, fragments: 1 });
      await site.put("a", "x");
      const journal = db.admin.journal.bind(db.admin);
      const unavailable = new FaultError({ code: "UNAVAILABLE", message: "no primary" });
      db.admin.journal = (request) => (request.table === "b" ? Promise.reject(unavailable) : journal(request));
      assert.deepEqual(await keysIn(await backUp(db, root, ["a"]), "a"), new Set("x"));
      await assert.rejects(backUp(db, root, ["a", "b"]), /b is unavailable/);
    }));

  it("fails if a table was replaced after its copy", () =>
    simulate(async ({ db, folder }) => {
      await db.admin.createTable({ name: "a", fragments: 1 });
      db.cluster.publications = async () => {
        await db.admin.dropTable("a");
        await db.admin.createTable({ name: "a", fragments: 1 });
        return [];
      };
      const options = { folder, tables: ["a"], since: undefined, rateBytes: 2 ** 30, onProgress() {} };
      await assert.rejects(takeBackup(db, options), /a was dropped/);
    }));
});
