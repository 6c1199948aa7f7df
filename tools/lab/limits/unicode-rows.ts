// Stores text from all of Unicode in keys, field names and values, and rewrites it in each way that decodes a document.

import { pick } from "../workload/scenario.js";
import { canonical, type Doc, specialCharacters, unicodeText } from "./documents.js";
import { allEnded } from "./sequences.js";
import { type Context, deadline } from "./testbed.js";
import { TrackedTable } from "./tracked-table.js";
import { expectEqual, expectRows, type StoredRow } from "./verdicts.js";

type Rewrite = (table: TrackedTable, row: StoredRow) => Promise<unknown>;

/** Decoders take different paths for short and long strings. */
const lengths = [0, 12, 40, 200];

/** Each sets the field `n` to 1. */
const rewrites: Readonly<Record<string, Rewrite>> = {
  update: (table, row) => table.write([row], (rows, options) => rows.update(row.key, { n: 1 }, options)),
  change: (table, row) =>
    table.write([row], (rows, options) => rows.change(row.key, { n: { add: 1 } }, options), table.bed.plain),
  modify: (table, row) => table.write([row], (rows) => rows.modify(row.key, (doc) => ({ ...doc, n: 1 }), deadline)),
  "transaction function": (table, row) =>
    table.write([row], () =>
      table.bed.db.transact(async (tx) => {
        const rows = tx.table(table.name);
        const first: Doc = (await rows.get(row.key))?.doc ?? {};
        const stored = structuredClone(first);
        // A caller may reuse the objects that it receives.
        Object.assign(first, { checksum: "overwritten by the caller" });
        expectEqual("the second read", (await rows.get(row.key))?.doc, stored);
        await rows.put(row.key, { ...stored, n: 1 });
      }, deadline),
    ),
};

export async function writeUnicodeRows(context: Context): Promise<readonly TrackedTable[]> {
  const { bed, random } = context;
  const layout = pick(random, [{}, { partitioning: "range", splitAt: ["\u0800"] }] as const);
  const table = await TrackedTable.create(context, "text", layout);
  await table.createIndex({ name: "folded", fields: "head", caseInsensitive: true });
  const texts = specialCharacters.flatMap((first) => lengths.map((bytes) => first + unicodeText(random, bytes)));
  const rows = texts.map((text) => table.row({ head: text, tail: [{ [text]: Buffer.from(text) }] }, {}, text));
  await table.putAll(rows);
  const ways = rows.map(() => pick(random, Object.keys(rewrites)));
  for (const [way, rewrite] of Object.entries(rewrites)) {
    const chosen = rows.filter((_, index) => ways[index] === way);
    await bed.verdicts.check("replies", `${table.name}, ${way}`, () =>
      allEnded(chosen.map(({ key, doc }) => rewrite(table, { key, doc: { ...doc, n: 1 } }))),
    );
  }
  await bed.verdicts.check("reads", `${table.name}, by its index`, () =>
    allEnded(texts.map((text) => expectIndexed(table, text))),
  );
  return [table];
}

async function expectIndexed(table: TrackedTable, text: string): Promise<void> {
  const { rows } = await table.read((target) => target.page({ filter: { head: { ieq: text } }, ...deadline }));
  const expected = table.rows.get(canonical(text));
  expectRows(
    table.name,
    rows.filter(({ key }) => key === text),
    expected ? [expected] : [],
  );
}
