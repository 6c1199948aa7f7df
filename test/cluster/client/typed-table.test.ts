// Type-level tests: the build fails if the compiler accepts a line that is marked as an error.

import assert from "node:assert/strict";
import type { Fields } from "../../../cluster/client/call.js";
import { createClient } from "../../../cluster/client/client.js";
import {
  type Client,
  type Key,
  type PartOf,
  Table,
  type Transaction,
  type TransactionTable,
  type TypedPage,
  type TypedTable,
  type TypedTransactionStep,
} from "../../../cluster/client/index.js";

interface User {
  readonly name: string;
  readonly age?: number;
  readonly address: { readonly city: string; readonly zip?: string };
  readonly tags: readonly string[];
}

/** Records the calls and returns empty replies. */
function sent(work: (table: <Doc extends object, K extends Key>() => TypedTable<Doc, K>) => Promise<unknown>[]) {
  const bodies: Fields[] = [];
  const call = async (_subject: string, body: Fields): Promise<Fields> => {
    // An empty page is followed by a sample of rows, which is not the caller's request.
    if (body.limit !== 100) bodies.push(body);
    return { row: null, rows: [], cursor: null, version: 1, versions: [], groups: [], rowsSeen: 0 };
  };
  // Applies the stricter types to `Table`, as `connect` does.
  const client = { table: () => new Table(call, "users") } as unknown as Client;
  return Promise.all(work(<Doc extends object, K extends Key>() => client.table<Doc, K>("users"))).then(() => bodies);
}

describe("client: tables with types for documents and keys", () => {
  it("accept well-typed calls and reject others", async () => {
    const bodies = await sent((table) => {
      const users = table<User, string>();
      const doc: User = { name: "Ada", address: { city: "London" }, tags: [] };
      return [
        users.put("ada", doc, { if: { "address.city": "London", age: { ge: 18 } } }),
        users.update("ada", { age: null, address: { city: "Paris" } }),
        users.change("ada", { age: { add: 1, max: 150 }, tags: { append: "admin" }, "address.zip": { unset: true } }),
        users.get("ada", { fields: ["address.city"] }).then((row) => row?.doc.address?.city?.length),
        users.page({ filter: { $or: [{ tags: { contains: "admin" } }, { name: { prefix: "A" } }] }, from: "a" }),
        users.aggregate({ aggregates: [{ fn: "avg", field: "age" }], groupBy: ["address.city"] }),
        // @ts-expect-error a key of this table is text
        users.get(7),
        // @ts-expect-error no such field
        users.update("ada", { nme: "Ada" }),
        // @ts-expect-error only what may be absent can be removed
        users.update("ada", { name: null }),
        // @ts-expect-error text has no sum
        users.change("ada", { name: { add: 1 } }),
        // @ts-expect-error no such path
        users.page({ filter: { "address.town": "Paris" } }),
        // @ts-expect-error a number is not compared with text
        users.page({ filter: { age: { ge: "18" } } }),
        // @ts-expect-error no such field
        users.get("ada", { fields: ["nme"] }),
      ];
    });
    assert.equal(bodies.length, 13);
  });

  it("check partition and sort keys", async () => {
    const [whole, part] = await sent((table) => {
      const load = table<{ readonly value: number }, readonly [string, Date]>();
      return [
        load.get(["oslo", new Date(0)]),
        load.page({ partition: "oslo", from: new Date(0) }),
        // @ts-expect-error the sort key is a date
        load.get(["oslo", "1970"]),
      ];
    });
    assert.deepEqual(whole, { key: ["oslo", new Date(0)] });
    assert.deepEqual(part, { partition: "oslo", from: new Date(0) });
  });

  it("allow a loop over pages, and give selected fields a partial type", async () => {
    const cursors = ["second", null];
    const call = async () => ({ rows: [{ key: "ada", version: 1, doc: { name: "Ada" } }], cursor: cursors.shift() });
    const users = createClient(call, async () => undefined).table<User, string>("users");
    const names: string[] = [];
    let cursor: string | null = null;
    do {
      const page: TypedPage<User, string> = await users.page({ filter: { age: { ge: 18 } }, cursor });
      names.push(...page.rows.map(({ doc }) => doc.name));
      cursor = page.cursor;
    } while (cursor !== null);
    assert.deepEqual(names, ["Ada", "Ada"]);
    (await users.page({ fields: ["name"] })) satisfies TypedPage<PartOf<User>, string>;
    // @ts-expect-error only some fields were selected
    (await users.page({ fields: ["name"] })) satisfies TypedPage<User, string>;
    // @ts-expect-error no such field
    await users.page({ fields: ["nme"] });
  });

  it("check the same in transactions", async () => {
    const bodies: Fields[] = [];
    const call = async (_subject: string, body: Fields): Promise<Fields> => {
      bodies.push(body);
      return { row: null };
    };
    const db = createClient(call, async () => undefined);
    await db.transact(async (tx) => {
      const users = tx.table<User, string>("users");
      const age: number | undefined = (await users.get("ada"))?.doc.age;
      await users.update("ada", { age: (age ?? 0) + 1 }, { upsert: true, if: { name: { exists: false } } });
    });
    await db.transact([
      { table: "users", op: "update", key: "ada", patch: { age: 1 } } satisfies TypedTransactionStep<User, string>,
      // @ts-expect-error an age is a number
      { table: "users", op: "update", key: "ada", patch: { age: "1" } } satisfies TypedTransactionStep<User, string>,
    ]);
    assert.equal(bodies.length, 3);

    void (async (tx: Transaction): Promise<void> => {
      const users = tx.table<User, string>("users");
      for await (const { key, doc } of users.scan({ filter: { "address.city": "Oslo" } }))
        await users.change(key, { tags: { append: doc.name } });
      let cursor: string | null = null;
      do {
        const page: TypedPage<User, string> = await users.page({ cursor });
        cursor = page.cursor;
      } while (cursor !== null);
      // @ts-expect-error a key of this table is text
      await users.update(7, { age: 1 });
      // @ts-expect-error an age is a number
      await users.update("ada", { age: "old" });
      // @ts-expect-error text has no sum
      await users.change("ada", { name: { add: 1 } });
      // @ts-expect-error no such path
      await users.scan({ filter: { "address.town": "Oslo" } });
      // @ts-expect-error no such field
      await users.delete("ada", { if: { nme: "Ada" } });

      await tx.table<User>("users").update(7, { anything: 1 });
      const inferred: TransactionTable<User> = tx.table("users");
      inferred satisfies ReturnType<Transaction["table"]>;
    });
  });

  it("do not restrict programs that specify only the document type", async () => {
    const table = new Table<User>(async () => ({ version: 1 }), "users");
    await table.update("ada", { anything: 1 });
    assert.equal((await table.put(["ada", 1], { name: "Ada", address: { city: "x" }, tags: [] })).version, 1);
  });
});
