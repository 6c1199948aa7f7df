// Workloads that take counters to their limits: the moves of a log, row versions, and the length of a backup chain.

import { randomUUID } from "node:crypto";
import { cp, readFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { type Manifest, writeManifest } from "../../../cluster/backup/manifest.js";
import { limits } from "../../../src/base/config/limits.js";
import { maxSegment } from "../../../src/base/names/log-segments.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { maxFirstVersion } from "../../../src/control/ledger/first-lsn.js";
import { emptyView, fold } from "../../../src/control/ledger/fold.js";
import { decodeLedgerRecord, encodeLedgerRecord } from "../../../src/control/ledger/record.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { zeroHash } from "../../../src/data/fragment/record.js";
import { forEachOf } from "../live/loops.js";
import { connectCore, withStreams } from "../live/nats-admin.js";
import { backUp, expectRestorable } from "./audit.js";
import { firstFragment } from "./placement.js";
import { times } from "./sequences.js";
import { type Context, nodeCount, stuckMs, type Testbed } from "./testbed.js";
import { TrackedTable } from "./tracked-table.js";
import { errorText } from "./verdicts.js";

const realMoves = 2;

/**
 * A table whose log makes its last possible moves. Getting there takes weeks, so the test appends the ledger records of
 * the earlier moves itself, and then requests the last ones as the leader would.
 */
export async function exhaustLogMoves(context: Context): Promise<readonly TrackedTable[]> {
  const { bed } = context;
  const name = bed.newName("travelled");
  await appendToLedger(bed, (view) => agedTable(view, name));
  const table = await TrackedTable.create(context, name, { name, partitioning: "range" });
  const { id: fragment } = await firstFragment(table);
  for (let move = 1; move <= realMoves; move++) {
    await table.grow(20);
    await appendToLedger(bed, () => [{ kind: "logMoveStarted", fragment, group: move }]);
    await bed.until(async () => {
      await table.grow(5);
      const segment = (await readLedger(bed)).logHistories.get(fragment)?.segment;
      return segment === maxSegment - realMoves + move ? undefined : `the log stays in segment ${segment}`;
    });
  }
  await table.grow(20);
  return [table];
}

function agedTable(view: ClusterView, name: string): LedgerEvent[] {
  const fragment = view.nextFragment * limits.controlPartitions;
  return [
    {
      kind: "tableCreated",
      table: { id: view.nextTableId, name, partitioning: "range", key: { partition: "string" }, replicas: nodeCount },
      fragments: [{ id: fragment, from: new Uint8Array(0), to: undefined, group: 0, replicas: [...view.nodes.keys()] }],
    },
    ...times<LedgerEvent>(maxSegment - realMoves, (move) => ({
      kind: "logMoved",
      fragment,
      group: 0,
      epoch: move + 2,
      lsn: 0,
      hash: zeroHash,
    })),
  ];
}

/** The cluster must be new, so that its ledger has not been trimmed. */
function readLedger({ cluster }: Testbed): Promise<ClusterView> {
  return withStreams(cluster, async (manager) => {
    const view = emptyView(0);
    const { state } = await manager.streams.info(streams.ledger(0));
    for (let seq = 1; seq <= state.last_seq; seq++) {
      const record = decodeLedgerRecord((await manager.streams.getMessage(streams.ledger(0), { seq })).data);
      if (!record.ok) throw new Error(record.fault.message);
      fold(view, seq, record.value);
    }
    return view;
  });
}

/** The record has a new term, as if another leader had been elected, so the real one steps down and reads it. */
async function appendToLedger(bed: Testbed, eventsOf: (view: ClusterView) => LedgerEvent[]): Promise<void> {
  const nats = await connectCore(bed.cluster);
  const append = async (): Promise<undefined> => {
    const view = await readLedger(bed);
    const bytes = encodeLedgerRecord({ term: view.term + 1, member: "test", nonce: "test", events: eventsOf(view) });
    await nats.jetstream().publish(subjects.ledger(0), bytes, { expect: { lastSequence: view.seq }, timeout: stuckMs });
  };
  await bed.until(() => append().catch(errorText)).finally(() => nats.close());
}

/** One more than release 0.3 can restore. Later releases have no limit. */
const chainLength = 1001;

/** A table whose row versions start as high as they can, and whose chain of backups is very long. */
export async function extendBackupChain(context: Context): Promise<readonly TrackedTable[]> {
  const { bed } = context;
  const table = await TrackedTable.create(context, "chain", { minVersion: maxFirstVersion });
  await table.grow(3);
  const last = await repeatIncrement(bed, await backUp(table, await backUp(table)), chainLength - 3);
  await table.grow(3);
  await bed.verdicts.check("backups", `${table.name}, backup ${chainLength} of a chain`, async () =>
    expectRestorable(table, await backUp(table, last)),
  );
  return [table];
}

/** Appends copies of an incremental backup without changes to its chain, and returns the last. */
async function repeatIncrement(bed: Testbed, increment: string, count: number): Promise<string> {
  const { manifest }: { manifest: Manifest } = JSON.parse(await readFile(join(increment, "manifest.json"), "utf8"));
  let last = { id: manifest.id, folder: increment };
  await forEachOf(count, 16, async () => {
    const since = { ...manifest.since, id: last.id, folder: basename(last.folder) };
    const next = { id: randomUUID(), folder: bed.newFolder("backup") };
    last = next;
    await cp(increment, next.folder, { recursive: true });
    await writeManifest(next.folder, { ...manifest, id: next.id, since });
  });
  return last.folder;
}
