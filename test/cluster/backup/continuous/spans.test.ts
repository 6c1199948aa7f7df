import assert from "node:assert/strict";
import { emptyCatalog } from "../../../../cluster/backup/continuous/catalog.js";
import { Spans } from "../../../../cluster/backup/continuous/spans.js";
import { createClient } from "../../../../cluster/client/client.js";
import type { JournalTable } from "../../../../cluster/client/journal.js";

const original = { name: "t", id: 1, partitioning: "hash", key: { partition: "string" }, replicas: 1 };
const changes = { ttlMs: 5, tenantKey: "partition", indexes: [{ name: "i", fields: ["n"], unique: null }] };

describe("the table definitions of a continuous backup", () => {
  for (const [field, value] of Object.entries(changes))
    it(`get a change of ${field} that a lagging router did not show at first`, async () => {
      const info = { ...original, [field]: value } as unknown as JournalTable;
      let table: object = original;
      const call = async () => ({ table, fragments: [], next: null });
      const catalog = emptyCatalog({ name: "b", clusterCreatedMs: 0, tables: null, retentionMs: 1000 });
      const spans = new Spans(
        createClient(call, async () => undefined),
        catalog,
      );
      const sources = [{ name: "t", id: 1, source: 1, cursor: "now", heads: {}, origin: "start", info }] as const;
      await spans.update(sources, 1);
      table = info;
      await spans.update(sources, 2);
      assert.deepEqual(Object(catalog.spans[0]?.definitions.at(-1)?.definition)[field], value);
    });
});
