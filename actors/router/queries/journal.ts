// Serves the journal (`src/data/fragment/journal.ts`) to backups.

import type { BodyOf } from "../../../src/api/protocol/operations.js";
import { tablesPage } from "../../../src/api/protocol/reply-page.js";
import { limits } from "../../../src/base/config/limits.js";
import { emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { ok, type Result } from "../../../src/base/kernel/fault.js";
import { mergedInto } from "../../../src/control/ledger/lineage.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { markAt } from "../../../src/control/ledger/watch-marks.js";
import { decodeWatchCursor, fingerprintOf } from "../../../src/data/query/cursor.js";
import type { WatchPlace } from "../../../src/data/query/query.js";
import type { TableDef } from "../../../src/data/table/table.js";
import { unknownTable } from "../errors.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import type { Services } from "../services.js";
import { startPoll } from "./watch.js";

/** Lists every table that existed when the request arrived: a backup that missed one could cut a transaction. */
export function listJournalTables(
  services: Services,
  pending: PendingRequest,
  describe: (view: ClusterView, table: TableDef) => { readonly name: string },
  after?: string,
  partition = 0,
): Effects {
  const { tracker, barrier, locations } = services;
  const views = locations.views();
  if (partition < views.length)
    return barrier.wait(pending, partition, () => listJournalTables(services, pending, describe, after, partition + 1));
  const tables = views.flatMap((view) =>
    [...view.tables.values()].map((table) => ({
      ...describe(view, table),
      id: table.id,
      ...(table.valuesOf !== undefined && { valuesOf: table.valuesOf }),
      ...(table.indexes !== undefined && {
        spanningIndexes: table.indexes.filter(({ values }) => values !== undefined).map(({ name }) => name),
      }),
    })),
  );
  return tracker.reply(pending, {
    ...tablesPage(tables, after),
    clusterCreatedMs: views[0]?.createdMs ?? 0,
    clusterVersion: Math.min(...views.map((view) => view.clusterVersion)),
  });
}

export function readJournal(
  services: Services,
  pending: PendingRequest,
  { table: name, id, detail, from, hashes = false }: BodyOf<"journal">,
  context: Context,
): Effects {
  const { tracker, locations, hash } = services;
  const table = locations.table(name);
  if (table?.def.id !== id) return tracker.reject(pending, unknownTable(name));
  const fingerprint = fingerprintOf(table.def, "journal", hash);
  const after = namedPlace(services, table, from) ?? decodeWatchCursor(fingerprint, from, hash);
  if (!after.ok) return tracker.reject(pending, after.fault);
  const query = { after: after.value, fingerprint, waitMs: 0, limit: limits.watchChanges, filter: undefined };
  return startPoll(services, pending, table, { ...query, journal: detail, hashes }, context);
}

function namedPlace({ locations }: Services, table: Located, from: string): Result<WatchPlace> | undefined {
  if (from === "now") return ok({ viewSeq: 0, marks: [] });
  if (from !== "start") return undefined;
  const live = locations.fragmentsIn(table, emptyBytes, undefined);
  const merged = mergedInto(
    locations.mergedFragments(table),
    live.map(({ id }) => id),
  );
  const all = [...live, ...merged.map(({ right, base }) => ({ id: right, base }))];
  return ok({ viewSeq: locations.seq(table), marks: all.map(({ id, base }) => markAt(id, base?.lsn ?? 0)) });
}
