// `maxRows`, and type-level tests of `orderBy` and of aggregate results.

import assert from "node:assert/strict";
import type { Fields } from "../../../cluster/client/call.js";
import { type Client, Table } from "../../../cluster/client/index.js";
import { collect } from "../../../tools/lab/workload/run.js";

interface Order {
  readonly amount: number;
  readonly at: Date;
  readonly buyer: { readonly city?: string };
}

/** An endless table. `limits` receives the limit of each request. */
function endless(limits: unknown[] = []): Table {
  return new Table(async (_subject: string, { limit }: Fields): Promise<Fields> => {
    limits.push(limit);
    return { rows: Array.from({ length: Number(limit) }, (_, key) => ({ key })), cursor: "more", groups: [] };
  }, "orders");
}

describe("client: ordered queries", () => {
  it("end a scan after maxRows, and request no more", async () => {
    const limits: unknown[] = [];
    assert.equal((await collect(endless(limits).scan({ limit: 4, maxRows: 10 }))).length, 10);
    assert.equal((await collect(endless(limits).scan({ maxRows: 1001 }))).length, 1001);
    assert.deepEqual(limits, [4, 4, 2, 1000, 1]);
    for (const maxRows of [0, 1.5, Number.NaN])
      await assert.rejects(collect(endless().scan({ maxRows })), { code: "BAD_REQUEST" });
  });

  it("type the order field and the groups of an aggregate", async () => {
    const orders = ({ table: () => endless() } as unknown as Client).table<Order, readonly [string, number]>("orders");
    await orders.page({
      orderBy: { field: "buyer.city", direction: "desc" },
      filter: { "buyer.city": { ieq: "oslo" } },
    });
    // @ts-expect-error no such field
    await orders.page({ orderBy: { field: "amont" } });
    // @ts-expect-error no such field
    await orders.aggregate({ aggregates: [{ fn: "count" }], groupBy: ["key"] });
    const typed = await orders.aggregate({
      aggregates: [{ fn: "count" }, { fn: "sum", field: "amount" }, { fn: "max", field: "at", as: "last" }],
      groupBy: ["buyer.city", { key: "sort" }, { key: "tenant" }, { field: "at", bucket: "day", as: "day" }],
    });
    const numbers: number[] = typed.groups.flatMap((row) => [row.count, row.sum_amount, row.group.sort ?? 0]);
    const dates: (Date | null | undefined)[] = typed.groups.flatMap((row) => [row.last, row.group.day]);
    const names: (string | undefined)[] = typed.groups.flatMap(({ group }) => [group.tenant, group["buyer.city"]]);
    const untyped = await endless().aggregate({ aggregates: [{ fn: "avg", field: "amount" }] });
    // @ts-expect-error the average of no rows is null
    const means: number[] = untyped.groups.map((row) => row.avg_amount);
    assert.deepEqual([numbers, dates, names, means].flat(), []);
  });

  it("type the elements of lists", async () => {
    interface Listing {
      rating: number;
      title: string;
      tags?: string[];
      rooms: { kind: "bedroom" | "bath"; beds: number; in?: string; windows: { size: number }[] }[];
    }
    const listings = ({ table: () => endless() } as unknown as Client).table<Listing, string>("listings");
    await listings.page({
      filter: { rooms: { some: { kind: "bedroom", beds: { ge: 2 } } }, title: { icontains: "cabin" }, $and: [] },
      orderBy: [{ field: "rating", direction: "desc" }, { field: "title" }],
    });
    await listings.page({ filter: { tags: { every: { prefix: "a" }, some: "b" } } });
    await listings.page({ filter: { rooms: { some: { "$.in": "x", $or: [{ windows: { some: { size: 1 } } }] } } } });
    await listings.change("a", { rooms: { each: { beds: { add: 1 } }, where: { kind: "bath" } } });
    await listings.change("a", {
      tags: { each: { $: { set: "b" } }, where: "a" },
      rooms: { removeWhere: { beds: 0 } },
    });
    // @ts-expect-error no such field in an element
    await listings.page({ filter: { rooms: { some: { bed: 2 } } } });
    // @ts-expect-error not a list
    await listings.page({ filter: { title: { some: "a" } } });
    // @ts-expect-error a path does not enter a list
    await listings.page({ orderBy: [{ field: "rooms.beds" }] });
    // @ts-expect-error not a number
    await listings.change("a", { rooms: { each: { kind: { add: 1 } } } });
    const { groups } = await listings.aggregate({
      aggregates: [{ fn: "sum", field: "rooms.beds", as: "beds" }],
      groupBy: [{ field: "rooms.kind", each: true, as: "kind" }],
    });
    const found: ["bedroom" | "bath" | undefined, number][] = groups.map(({ group, beds }) => [group.kind, beds]);
    assert.deepEqual(found, []);
  });
});
