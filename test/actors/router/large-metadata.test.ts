// Replies and cursors at the largest numbers of fragments and tables, with the longest keys and names.

import assert from "node:assert/strict";
import { labels } from "../../../cluster/changes/change-stream.js";
import { compressCursor, expandCursor } from "../../../cluster/changes/jetstream.js";
import { allTables } from "../../../cluster/client/table-pages.js";
import { FaultError } from "../../../cluster/platform/fault-error.js";
import { encodeBody } from "../../../cluster/runtime/body.js";
import {
  decodeLocations,
  encodeLocations,
  type LocationPage,
  viewOfPages,
} from "../../../src/api/protocol/location-codec.js";
import { tablesPage } from "../../../src/api/protocol/reply-page.js";
import { limits } from "../../../src/base/config/limits.js";
import { fault } from "../../../src/base/kernel/fault.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { maxSegment, segmentStart } from "../../../src/base/names/log-segments.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { capacityFault, snapshotPartsKept } from "../../../src/control/ledger/capacity.js";
import { cutSnapshot } from "../../../src/control/ledger/snapshot.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { decodeWatchCursor, encodeWatchCursor, maxRememberedMerges } from "../../../src/data/query/cursor.js";
import { must } from "../../results.js";
import { hash, ScriptedWorld } from "./scripted-world.js";

const messageBytes = 1_000_000;

function fitting<T>(body: T): T {
  for (const form of ["json", "msgpack"] as const) assert.ok(encodeBody(body, form).length < messageBytes, form);
  return body;
}

function fetchView(pageAt: (skip: number) => unknown): ClusterView {
  const pages: LocationPage[] = [];
  do pages.push(must(decodeLocations(fitting(pageAt(pages.at(-1)?.next ?? 0)))));
  while (pages.at(-1)?.next !== 0);
  return viewOfPages(pages);
}

function ask(world: ScriptedWorld, op: string, body: object): Record<string, unknown> {
  return fitting(world.body(world.ask(subjects.cluster(op), body)));
}

const viewOf = (world: ScriptedWorld): ClusterView => fetchView((skip) => ask(world, "view", { skip }).view);

describe("router: large metadata", () => {
  it("pages locations and fragments with long split keys by bytes", () => {
    const world = new ScriptedWorld().begin();
    // JSON needs six bytes for each control character.
    const splitAt = Array.from({ length: 600 }, (_, n) => `${1000 + n}${"\u0007".repeat(1000)}`);
    const ids = world.table({ name: "long", partitioning: "range", splitAt });
    assert.deepEqual([...viewOf(world).order.values()], [ids]);
    assert.ok("fragments" in ask(world, "table", { name: "long" }));
    const listed: number[] = [];
    for (let skip: unknown = 0; skip !== null;) {
      const page = ask(world, "fragments", { skip });
      listed.push(...(page.fragments as { id: number }[]).map(({ id }) => id));
      skip = page.next;
    }
    assert.deepEqual(listed, ids);
  });

  it("pages table definitions that exceed a message", async () => {
    const world = new ScriptedWorld().begin();
    for (let n = 100; n < 200; n++) world.table({ name: `t${n}`, fragments: 2 });
    const view = viewOf(world);
    const fields = Array.from({ length: limits.indexFields }, () => ["f".repeat(limits.fieldNameBytes)]);
    const indexes = Array.from({ length: limits.indexes }, (_, id) => ({ id, name: `i${id}`, fields }));
    for (const [id, table] of view.tables) view.tables.set(id, { ...table, indexes });
    assert.deepEqual(
      fetchView((skip) => encodeLocations(view, skip)),
      view,
    );

    const tables = [...view.tables.values()];
    const listed = await allTables(async ({ after }: { after?: string }) => {
      if (after === undefined) throw new FaultError(fault("TOO_LARGE", "the reply does not fit"));
      return fitting(tablesPage(tables, after));
    });
    assert.deepEqual(listed, { tables });
  });

  it("allows a full table with the longest keys, and no more than two snapshots have room for", () => {
    const world = new ScriptedWorld().begin();
    world.table({ name: "t", fragments: 1 });
    const view = viewOf(world);
    const bound = new Uint8Array(limits.keyBytes);
    const fragment = { ...(view.fragments.get(0) ?? assert.fail()), from: bound, to: bound };
    const batch = Array.from({ length: 64 }, () => fragment);
    while (capacityFault(view, batch) === undefined)
      for (const one of batch) view.fragments.set(view.fragments.size, one);
    assert.ok(view.fragments.size > limits.fragmentsPerTable);
    assert.ok(2 * cutSnapshot(view).length <= snapshotPartsKept);
  });

  it("fits the longest watch cursor into a reply and into a change stream's metadata", () => {
    const random = seededRandom(1);
    const marks = Array.from({ length: limits.fragmentsPerTable + maxRememberedMerges }, (_, n) => ({
      fragment: (n + 100_000) * limits.controlPartitions,
      lsn: 2 ** 40 + random.below(2 ** 24),
      seq: segmentStart(maxSegment - random.below(16)) + 2 ** 40 + random.below(2 ** 20),
      hash: random.below(2 ** 32),
    }));
    const fingerprint = new Uint8Array(8);
    const cursor = encodeWatchCursor(fingerprint, { viewSeq: 1, marks }, hash);
    assert.deepEqual(must(decodeWatchCursor(fingerprint, cursor, hash)).marks, marks);
    assert.ok(cursor.length + limits.recordBytes < limits.replyBytes);
    const stored = compressCursor({ [labels.cursor]: cursor });
    assert.ok(JSON.stringify(stored).length < 127 * 1024);
    assert.deepEqual(expandCursor(stored), { [labels.cursor]: cursor });
  });
});
