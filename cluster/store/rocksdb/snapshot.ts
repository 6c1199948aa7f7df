// Reads one replica of a store on RocksDB from a worker thread, as of the moment at which it is opened.

import { type Bytes, byteText } from "../../../src/base/kernel/bytes.js";
import { metadataKey, rowRange } from "../../../src/data/fragment/layout.js";
import { decodeReplicaMetadata } from "../../../src/data/fragment/replica.js";
import { markDamage } from "../damage.js";
import { rootIn } from "../folder.js";
import { keyRangeOf, Layer } from "../overlay.js";
import type { StoredKeys } from "../reads.js";
import { ownersOf, shared, tableOf } from "./extents.js";
import { Instance, instanceFolder, isDamage } from "./instance.js";
import { readLayout } from "./layout.js";
import { InstanceKeys, storedKeysOf } from "./stored-keys.js";

/**
 * The store must not change until `read` is called. Reads fail once it has dropped one of the replica's instances.
 * `cleared` has the deleted ranges whose keys are still stored.
 */
export function withSnapshot<T>(
  dir: string,
  { fragment, isCompared }: { readonly fragment: number; readonly isCompared: boolean },
  read: (keys: StoredKeys, cleared: Layer) => T,
): T {
  const handles = new Map<number, Instance>();
  function freeze(id: number, table: string): Instance {
    const handle = new Instance(instanceFolder(rootIn(dir), id), table);
    handles.set(id, handle);
    handle.freeze();
    return handle;
  }
  function failed(error: unknown): never {
    if (isDamage(error)) markDamage(dir, (error as Error).message);
    throw error;
  }
  try {
    const first = freeze(shared, "");
    const { extents, cleared } = readLayout(first);
    const rows = rowsOfReplica(fragment, first.get(metadataKey(fragment)));
    for (const id of rows === undefined ? [] : ownersOf(extents, keyRangeOf(rows)))
      if (id !== shared && rows !== undefined) freeze(id, tableOf(byteText(rows.from)));
    const layer = new Layer();
    layer.clears.push(...cleared);
    const keys = new InstanceKeys(extents, (id) => handles.get(id) ?? failed(new Error("it read another replica")));
    return read(storedKeysOf(keys, { isBulk: true, isCompared }, failed), layer);
  } finally {
    for (const handle of handles.values()) if (handle.db.isOpen()) handle.close();
  }
}

function rowsOfReplica(fragment: number, metadata: Bytes | undefined): ReturnType<typeof rowRange> | undefined {
  const replica = metadata && decodeReplicaMetadata(fragment, metadata);
  return replica && rowRange(replica.prefix, replica.range);
}
