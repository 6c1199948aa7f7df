// Checks ordered pages, lists, grouping and case-insensitive uniqueness on a table with a single writer, whose rows are
// therefore known exactly. Meanwhile its fragments split, merge and move, and its indexes come and go.

import { setTimeout as sleep } from "node:timers/promises";
import { inspect, isDeepStrictEqual } from "node:util";
import type { Fields } from "../../../cluster/client/call.js";
import type { Page, Table } from "../../../cluster/client/index.js";
import { type Feature, supports } from "../../../src/base/config/versions.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { elementGroups, type ListChange, selects, withListChange, withRename } from "./document-model.js";
import { drawFilter, drawListing, drawOrder } from "./listings.js";
import { anyCase, type Doc, inOrder, isObject, type OrderBy, ownerOfMail, periodNames } from "./order-model.js";
import { changePlacement } from "./placement.js";
import { asFault, type Run } from "./run.js";
import { keyText, pick, TestTable } from "./scenario.js";

const name = "ranked";
/** They sort among the other tenants, whose keys are the split points. */
const tenants = ["t0o", "t1o", "t2o"];
const keys = tenants.flatMap((tenant, at) => Array.from({ length: 14 - 5 * at }, (_, n) => `${tenant}/${n % 3}/${n}`));
/** Longer than an index entry. */
const long = "x".repeat(230);
const scalars = [1, 2, 2, 3, -0.5, true, "a", "B", "b", "É", "é", `${long}a`, `${long}B`, new Date(5), Buffer.of(0)];
const values = [...scalars, undefined, null, [1, 2], [], { v: 1 }];
const mails = ["ada@x", "Ada@X", "ADA@x", "straße@x", "STRASSE@x", "åse@x", "ÅSE@x", "bo@x", "Bo@x", "cy@x"];
const indexes = [["v"], ["g", "v"], ["v", "g"], ["rating", "price"], ["rooms.kind", "rooms.beds"]].map((fields) => ({
  fields,
}));
/** Deadlines short enough to end a read before it has finished. */
const stepDeadlinesMs = [10, 40, 200];
const maxStepDeadlineMs = 5000;
const buildTimeoutMs = 90_000;

interface Scope {
  readonly scope: object;
  includes(row: { key: string; doc: Doc }): boolean;
}

export class OrderedTable {
  private readonly rows = new Map<string, Doc>();
  private readonly random: Random;
  private readonly table: TestTable;
  /** Empty until the table has been filled. In a hash table, only a scan can tell the order. */
  private keyOrder: readonly string[] = [];
  private writes = 0;

  constructor(private readonly run: Run) {
    this.random = run.random.fork("ordered table");
    const hasSortKey = this.random.next() < 0.5;
    const key = hasSortKey ? ({ partition: "string", sort: "string" } as const) : "string";
    const layout =
      this.random.next() < 0.6
        ? { fragments: pick(this.random, [1, 2, 4]) }
        : ({ partitioning: "range", splitAt: ["t0o/1", "t1"] } as const);
    this.table = new TestTable({ name, key, tenantKey: "prefix:/", ...layout }, hasSortKey);
  }

  async drive(): Promise<void> {
    const { run, random } = this;
    await this.create();
    const operators = (["split", "merge", "move"] as const)
      .filter((kind) => run.has(kind))
      .map((kind) => changePlacement(run, kind, [this.table]));
    const work = async (): Promise<void> => {
      while (await run.pause(random, run.env.thinkMs * 4)) await this.round();
    };
    await Promise.all([work(), this.changeIndexes(), ...operators]);
  }

  async checkAtRest(): Promise<void> {
    if (this.keyOrder.length === 0) await this.create();
    await this.round();
    await this.checkGroups();
    await this.checkSteps();
  }

  private async supports(feature: Feature): Promise<boolean> {
    const { partitions } = await this.run.retry(() => this.run.db.cluster.nodes());
    return partitions.every((partition) => supports(partition, feature));
  }

  private get handle(): Table {
    return this.run.db.table(name);
  }

  private async create(): Promise<void> {
    const { run } = this;
    await run.administer(() => run.db.admin.createTable({ ...this.table.definition, ifAbsent: true }));
    const index = { table: name, name: "by-mail", fields: ["mail"], unique: true, caseInsensitive: true };
    for (const startMs = run.now(); ; await sleep(300)) {
      // A unique index is rejected while a fragment is being split or merged.
      await run.administer(() => run.env.request(subjects.cluster("createIndex"), index), "NOT_POSSIBLE");
      if ((await run.retry(() => run.db.cluster.indexes(name)))[0]?.state === "ready") break;
      if (run.now() > Math.max(startMs, run.healthySinceMs) + buildTimeoutMs) throw new Error("by-mail is never built");
    }
    await Promise.all(keys.map((key) => this.put(key, this.drawDoc(undefined))));
    this.keyOrder = (await run.scan(name)).map(({ key }) => keyText(key));
    this.expect("the keys", this.keyOrder.toSorted(), keys.toSorted());
  }

  private async changeIndexes(): Promise<void> {
    const { run } = this;
    const random = run.random.fork("ordered indexes");
    for (let count = 0; await run.pause(random, run.env.operatorMs / 4); count++) {
      const index = {
        table: name,
        name: `by-${count}`,
        ...pick(random, indexes),
        caseInsensitive: random.next() < 0.3,
      };
      await run.administer(() => run.env.request(subjects.cluster("createIndex"), index), "NOT_POSSIBLE");
      if (!(await run.pause(random, run.env.operatorMs * 2))) return;
      await run.administer(() => run.db.admin.dropIndex(name, index.name), "NOT_FOUND");
    }
  }

  private async round(): Promise<void> {
    await this.race();
    await this.checkLookup();
    await this.checkPages();
    if (this.random.next() < 0.5) await this.checkSteps();
    if (this.random.next() < 0.2) await this.checkGroups();
    await this.checkLists();
    if (await this.supports("renameChange")) await this.renameField();
  }

  private drawDoc(mail: string | undefined): Doc {
    const { random } = this;
    const at = new Date(Date.UTC(2026, 2, 28) + random.below(100) * 3_600_000);
    const fields = { ...drawListing(random), v: pick(random, values), g: random.below(2), at, mail };
    return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
  }

  /** Returns the key of the row that has the address already, or undefined if the row was written. */
  private async put(key: string, doc: Doc): Promise<string | undefined> {
    const requestId = `${name}-${++this.writes}`;
    let owner: string | undefined;
    await this.run.administer(async () => {
      try {
        await this.handle.put(this.table.key(key), doc, { requestId });
        this.rows.set(key, doc);
      } catch (error) {
        const { code, detail } = asFault(error);
        if (code !== "EXISTS") throw error;
        owner = [detail.rowKey].flat().join("/");
      }
    });
    return owner;
  }

  /** Writes two rows at once, often with the same address. One of the two serial orders must explain the results. */
  private async race(): Promise<void> {
    const { random } = this;
    const first = pick(random, keys);
    const second = pick(
      random,
      keys.filter((key) => key !== first),
    );
    const mail = pick(random, mails);
    const rival = pick(random, [mail.toUpperCase(), mail.toUpperCase(), undefined]);
    const before = new Map(this.rows);
    const drawn = [
      { key: first, doc: this.drawDoc(mail) },
      { key: second, doc: this.drawDoc(rival) },
    ];
    const writes = await Promise.all(drawn.map(async (one) => ({ ...one, owner: await this.put(one.key, one.doc) })));
    const explains = (order: typeof writes): boolean => {
      const rows = new Map(before);
      return order.every(({ key, doc, owner }) => {
        if (owner === undefined) rows.set(key, doc);
        return ownerOfMail(rows, key, doc) === owner;
      });
    };
    const isSerial = explains(writes) || explains(writes.toReversed());
    this.run.expect("ordered", isSerial, () => `${text(writes)} after ${text([...before].filter(([, d]) => d.mail))}`);
  }

  private async checkLookup(): Promise<void> {
    const mail = pick(this.random, mails);
    const { rows } = await this.run.retry(() => this.handle.page({ filter: { mail: { ieq: mail } } }));
    const found = rows.map(({ key }) => keyText(key));
    this.expect(`the rows with ${mail}`, found, [ownerOfMail(this.rows, "", { mail }) ?? []].flat());
  }

  private async checkPages(): Promise<void> {
    const { random } = this;
    const direction = pick(random, ["asc", "desc"] as const);
    await this.comparePages({ field: "v", direction, caseInsensitive: random.next() < 0.3 }, this.drawScope());
  }

  private async comparePages(orderBy: OrderBy | readonly OrderBy[], { scope, includes }: Scope): Promise<void> {
    const { run, random } = this;
    const options = { ...scope, orderBy, limit: pick(random, [2, 3, 5, 8, 100]), fields: ["g"] };
    const found: string[] = [];
    let cursor: string | null = null;
    do {
      if (cursor !== null) await sleep(random.below(run.env.thinkMs));
      const after: string | null = cursor;
      const page: Page<Doc> = await run.retry(() => this.handle.page({ ...options, cursor: after }));
      found.push(...page.rows.map(({ key }) => keyText(key)));
      cursor = page.cursor;
    } while (cursor !== null && found.length <= keys.length);
    const rows = this.keyOrder.map((key) => ({ key, doc: this.rows.get(key) ?? {} }));
    const expected = inOrder(rows.filter(includes), orderBy).map(({ key }) => key);
    this.expect(`the pages of ${text(options)}`, found, expected);
  }

  /** Changes the elements of a list, and then filters and groups by them. */
  private async checkLists(): Promise<void> {
    const { run, random } = this;
    await this.changeElements();
    const filter = drawFilter(random);
    await this.comparePages(drawOrder(random), { scope: { filter }, includes: ({ doc }) => selects(filter, doc) });
    if (random.next() < 0.7) return;
    const field = pick(random, ["tags", "rooms.kind"]);
    const groupBy = [{ field, each: true, as: "value" }] as const;
    const { groups } = await run.retry(() => this.handle.aggregate({ groupBy, aggregates: [{ fn: "count" }] }));
    const nameOf = (value: unknown): string => text(value instanceof Uint8Array ? [...value, "bytes"] : value);
    const isScalar = (value: unknown): boolean => !Array.isArray(value) && !isObject(value);
    const found = groups.flatMap(({ group, count }) => Array.from({ length: count }, () => group.value));
    const expected = [...this.rows.values()].flatMap((doc) => elementGroups(doc, field));
    const [names = [], expectedNames = []] = [found, expected].map((all) =>
      all.map((value) => (isScalar(value) ? nameOf(value) : "other")).sort(),
    );
    this.expect(`the groups by each ${field}`, names, expectedNames);
  }

  private async changeElements(): Promise<void> {
    const { run, random } = this;
    const key = pick(random, keys);
    const where = drawFilter(random, "rooms");
    const rooms: ListChange = random.next() < 0.3 ? { removeWhere: where } : { each: { beds: { set: 3 } }, where };
    const expected = withListChange(this.rows.get(key) ?? {}, "rooms", rooms);
    const requestId = `${name}-${++this.writes}`;
    let isApplied = true;
    await run.administer(() =>
      this.handle.change(this.table.key(key), { rooms }, { requestId }).catch((error: unknown) => {
        const { code, detail } = asFault(error);
        if (code !== "NOT_POSSIBLE" || detail.field === undefined) throw error;
        isApplied = false;
      }),
    );
    run.expect(
      "ordered",
      isApplied === (expected !== undefined),
      () => `${text(rooms)} on ${key}: applied ${isApplied}`,
    );
    if (expected !== undefined) this.rows.set(key, expected);
  }

  /** Moves a value out of an indexed field or back. The other field has a dot in its name. */
  private async renameField(): Promise<void> {
    const { run, random } = this;
    const key = pick(random, keys);
    const [from, to] = random.next() < 0.5 ? (["v", "v.old"] as const) : (["v.old", "v"] as const);
    const change = { [`."${from}"`]: { rename: `."${to}"` } };
    const requestId = `${name}-${++this.writes}`;
    await run.administer(() => this.handle.change(this.table.key(key), change, { requestId }));
    this.rows.set(key, withRename(this.rows.get(key) ?? {}, from, to));
    const stored = await run.retry(() => this.handle.get(this.table.key(key)));
    run.expect(
      "ordered",
      selects({ row: { eq: this.rows.get(key) } }, { row: stored?.doc }),
      () => `${text(change)} on ${key} left ${text(stored?.doc)}`,
    );
  }

  /** An aggregate and an ordered scan give exact results, wherever their steps end. */
  private async checkSteps(): Promise<void> {
    const chosen = this.keyOrder
      .map((key) => ({ key, doc: this.rows.get(key) ?? {} }))
      .filter(({ doc }) => doc.g === 1);
    const aggregates = [
      { fn: "count", as: "count" },
      { fn: "sum", field: "g", as: "sum" },
    ];
    const groups = (await this.readInSteps("aggregate", { aggregates })).flatMap(({ groups = [] }) => groups as Doc[]);
    this.expect(
      "the totals in steps",
      groups.map(({ count, sum }) => `${count} ${sum}`),
      [`${keys.length} ${chosen.length}`],
    );
    const byValue: OrderBy = { field: "v", direction: pick(this.random, ["asc", "desc"] as const) };
    const orderBy = this.random.next() < 0.5 ? byValue : drawOrder(this.random);
    const pages = await this.readInSteps("scan", { orderBy, filter: { g: 1 }, limit: 8 });
    const found = pages.flatMap(({ rows }) => rows as Page<Doc>["rows"]).map(({ key }) => keyText(key));
    this.expect(
      "the ordered rows in steps",
      found,
      inOrder(chosen, orderBy).map(({ key }) => key),
    );
  }

  /** Returns all replies. A step that fails is repeated with the same cursor and a longer deadline. */
  private async readInSteps(op: string, query: Fields): Promise<Fields[]> {
    const { run } = this;
    const replies: Fields[] = [];
    for (let cursor: unknown; cursor !== null; cursor = replies.at(-1)?.cursor ?? null) {
      let nextMs = pick(this.random, stepDeadlinesMs);
      const step = (): Promise<Fields> => {
        const body = { ...query, ...(cursor !== undefined && { cursor }), partial: true, deadlineMs: nextMs };
        nextMs = Math.min(maxStepDeadlineMs, 4 * nextMs);
        return run.env.request(subjects.query(name, op), body);
      };
      if (op === "aggregate" && cursor !== undefined) run.count("resumed aggregate");
      replies.push(await run.retry(step));
    }
    return replies;
  }

  private drawScope(): Scope {
    const tenant = pick(this.random, tenants);
    const isB = (v: unknown): boolean => typeof v === "string" && anyCase(v) === "b";
    const scopes: Scope[] = [
      { scope: {}, includes: () => true },
      { scope: { filter: { g: 1 } }, includes: ({ doc }) => doc.g === 1 },
      { scope: { filter: { v: { gt: 1 } } }, includes: ({ doc }) => typeof doc.v === "number" && doc.v > 1 },
      { scope: { filter: { v: { ieq: "B" } } }, includes: ({ doc }) => isB(doc.v) },
      { scope: { filter: { $tenant: tenant } }, includes: ({ key }) => key.startsWith(tenant) },
    ];
    if (this.table.hasSortKey)
      scopes.push({ scope: { partition: `${tenant}/1` }, includes: ({ key }) => key.startsWith(`${tenant}/1/`) });
    return pick(this.random, scopes);
  }

  private async checkGroups(): Promise<void> {
    const { run, random } = this;
    const bucket = pick(random, ["day", "month", "year"] as const);
    const timeZone = pick(random, ["UTC", "Europe/Oslo", "Asia/Kathmandu"]);
    const nameOf = periodNames(bucket, timeZone);
    const groupBy = [{ key: "tenant" }, { field: "at", bucket, timeZone }] as const;
    const { groups } = await run.retry(() => this.handle.aggregate({ groupBy, aggregates: [{ fn: "count" }] }));
    const found = groups.flatMap(({ group: { tenant, at = new Date(0) }, count }) => {
      const isStart = nameOf(new Date(at.getTime() - 1)) !== nameOf(at);
      return Array.from({ length: count }, () => `${tenant} ${isStart ? nameOf(at) : at.toISOString()}`);
    });
    const expected = [...this.rows].map(([key, { at }]) => `${key.split("/")[0]} ${nameOf(at as Date)}`);
    this.expect(`the groups by ${bucket} in ${timeZone}`, found.sort(), expected.sort());
  }

  private expect(what: string, found: readonly string[], expected: readonly string[]): void {
    this.run.expect("ordered", isDeepStrictEqual(found, expected), () => `${what} are [${found}], not [${expected}]`);
  }
}

function text(value: unknown): string {
  return inspect(value, { depth: 8, breakLength: Number.POSITIVE_INFINITY, maxStringLength: 20 });
}
