// The form in which restores read the tables of any kind of backup.

import type { TenantKey } from "../../src/data/table/table.js";
import { tenantOfKey } from "../../src/data/table/tenant.js";
import type { Row } from "../client/index.js";
import type { History } from "./contents.js";
import type { Definition, Manifest } from "./manifest.js";
import type { UpdateReceiver } from "./saved-updates.js";

export interface SavedTable {
  readonly entry: Definition;
  /** The highest LSN that the original is known to have had, and when. */
  readonly lastLsn: number;
  readonly lastLsnMs: number;
  /** The number of rows and their digest, if the backup records them. */
  readonly expected?: { readonly rows: number; readonly digest: string } | undefined;
  /** Throws if the table cannot be restored as of the snapshot's time. */
  check?(): void;
  /** Set if the table has checkpoints and all its rows are wanted. */
  readonly files?: History | undefined;
  /** Yields the rows in blocks, and passes on the progress of range updates. Damage may be detected only at the end. */
  contents(onUpdates?: UpdateReceiver): AsyncIterable<readonly Row<object>[]>;
}

export interface Snapshot extends Pick<Manifest, "quotas" | "publications"> {
  /** Set for a continuous backup. */
  readonly atMs?: number;
  readonly tables: readonly SavedTable[];
}

export function onlyTenant(table: SavedTable, tenantKey: TenantKey, tenant: string): SavedTable {
  return {
    ...table,
    expected: undefined,
    files: undefined,
    async *contents(onUpdates) {
      for await (const block of table.contents(onUpdates))
        yield block.filter(({ key }) => tenantOfKey(tenantKey, key) === tenant);
    },
  };
}
