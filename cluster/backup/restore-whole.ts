// Restores a whole cluster into a new one: the tables, and then the settings and logins.

import { withRetries } from "../bulk/retry.js";
import type { Client } from "../client/index.js";
import { refusal } from "./faults.js";
import { type Restored, type RestoreOptions, restoreBackup } from "./restore.js";
import { RestoreCheckpoint } from "./restore-checkpoint.js";
import { checkClusterFiles, missingParts, type RestoredSettings, restoreCluster } from "./restore-cluster.js";
import { locationNotes } from "./snapshot.js";

type Options = Pick<RestoreOptions, "folder" | "checkpoint" | "onWarning">;

/** With a client, also refuses a cluster that is in use, whose settings a mistyped address would otherwise replace. */
export async function checkWholeRestore(client: Client | undefined, options: Options): Promise<void> {
  const { folder, checkpoint } = options;
  const files = await checkClusterFiles(folder);
  if (files === undefined)
    throw refusal(
      `${folder} holds only tables, because it was made with --tables or by a release before 0.4: omit --cluster and --settings-only`,
    );
  for (const text of missingParts(files)) options.onWarning?.(text);
  if (client === undefined) return;
  const own = checkpoint === undefined ? undefined : (await RestoreCheckpoint.open(client, checkpoint)).tables;
  const other = (await withRetries(() => client.cluster.tables())).find(({ name }) => own?.has(name) !== true);
  if (other !== undefined)
    throw refusal(
      `--cluster needs a cluster without tables, but this one has ${other.name}: start a new cluster, or restore with --tables and then with --settings-only`,
    );
}

/** For a cluster whose tables have been restored already. */
export async function restoreSettingsOnly(client: Client, options: Options): Promise<RestoredSettings> {
  await checkWholeRestore(undefined, options);
  for (const text of await locationNotes(options.folder)) options.onWarning?.(text);
  return restoreCluster(client, options.folder, (text) => options.onWarning?.(text));
}

export async function restoreWhole(
  client: Client,
  options: RestoreOptions,
): Promise<{ readonly tables: readonly Restored[]; readonly settings: RestoredSettings }> {
  const note = (text: string): void => options.onWarning?.(text);
  await checkWholeRestore(client, options);
  let settings: RestoredSettings = {};
  const afterTables = async (): Promise<void> => {
    settings = await restoreCluster(client, options.folder, note).catch((error: unknown) => {
      note("all tables are restored; to restore the settings and logins, use --settings-only instead of --cluster");
      throw error;
    });
  };
  const tables = await restoreBackup(client, { ...options, afterTables });
  return { tables, settings };
}
