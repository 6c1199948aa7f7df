// Implements `foreshard backup` and `foreshard restore`.

import { constants, setPriority } from "node:os";
import type { Command } from "commander";
import { readCheckpoint } from "../../cluster/backup/backup-checkpoint.js";
import { partsIn } from "../../cluster/backup/checkpoints/stored-files.js";
import { timeText } from "../../cluster/backup/continuous/coverage.js";
import { type CheckOptions, checkRestore, type Restored, restoreBackup } from "../../cluster/backup/restore.js";
import { checkClusterFiles, type RestoredSettings } from "../../cluster/backup/restore-cluster.js";
import { checkWholeRestore, restoreSettingsOnly, restoreWhole } from "../../cluster/backup/restore-whole.js";
import { keyError, keyVariable } from "../../cluster/backup/storage/encryption.js";
import { isInBucket } from "../../cluster/backup/storage/location.js";
import { type BackupOptions, takeBackup } from "../../cluster/backup/take.js";
import { type Client, connect, FaultError } from "../../cluster/client/index.js";
import { fault } from "../../src/base/kernel/fault.js";
import { gather, listArgument } from "./arguments.js";
import { backUpContinuously, forgetBackup, retention } from "./backup-continuous.js";
import { UsageError } from "./failure.js";
import { type LongCommand, runLongCommand } from "./long-command.js";
import { note, write, writeJson, writeTable } from "./output.js";
import { acting, addressFor, type CommonOptions, positive, withClient, withCommonButDeadline } from "./session.js";
import { atHelp, pastTime, withClockCheck } from "./time-argument.js";

const MiB = 1024 * 1024;

interface BackupFlags extends CommonOptions {
  readonly out?: string;
  readonly continuous?: boolean;
  readonly standby?: boolean;
  readonly retention?: number;
  readonly forget?: string;
  readonly tables?: string;
  readonly incremental?: boolean;
  readonly since?: string;
  readonly resume?: boolean;
  readonly rate?: number;
}
interface RestoreFlags extends CommonOptions {
  readonly from: string;
  readonly at?: number;
  readonly cluster?: boolean;
  readonly settingsOnly?: boolean;
  readonly tenant?: string;
  readonly tables?: string;
  readonly as?: readonly string[];
  readonly checkpoint?: string;
  readonly check?: boolean;
  readonly filesOnly?: boolean;
  readonly rate?: number;
}

export function addBackupCommands(program: Command): void {
  withCommonButDeadline(program.command("backup"))
    .description("write a consistent online backup of all tables to a folder or to S3, once or continuously")
    .option("--out <location>", "a new folder or s3://BUCKET/PREFIX, or the continuous backup to resume (required)")
    .option("--tables <names>", "comma-separated table names (default: all)")
    .option("--incremental", "only what changed after the backup named with --since")
    .option("--since <location>", "base backup, which must be kept next to this one")
    .option("--rate <MiB>", "maximum read rate in MiB per second (default: what requests leave)", positive("--rate"))
    .option("--resume", "continue the unfinished backup in this folder")
    .option("--continuous", "record all changes until stopped, so that any time can be restored")
    .option("--standby", "with --continuous: while another process writes this backup, wait to take over from it")
    .option("--retention <duration>", "how far back --continuous can restore (default: as before, or 7d)", retention)
    .option("--forget <name>", "only remove a continuous backup from doctor and the metrics; its folder is kept")
    .action(acting(backup));
  withCommonButDeadline(withClockCheck(program.command("restore")))
    .description("restore tables from a backup and its base backups, then verify digests; the tables must not exist")
    .requiredOption("--from <location>", "the folder or s3://BUCKET/PREFIX of a backup of any kind")
    .option("--at <time>", atHelp, pastTime("--at"))
    .option("--cluster", "restore everything into a new cluster: tables, logins, planner settings and load history")
    .option("--settings-only", "restore what --cluster does, except the tables")
    .option("--tenant <name>", "only this tenant's rows; to put them into the live tables, use: tenant restore")
    .option("--tables <names>", "comma-separated table names (default: all)")
    .option("--as <old=new>", "restore a table under another name; repeatable", gather)
    .option(
      "--rate <MiB>",
      "maximum write and verification rate in MiB per second (default: no limit)",
      positive("--rate"),
    )
    .option("--checkpoint <file>", "record progress in this file, so that the same command continues after a failure")
    .option("--check", "write nothing; check the files and, if a cluster is running, that they can be restored there")
    .option("--files-only", "like --check, but without connecting to a cluster")
    .action(acting(restore));
}

async function backup(flags: BackupFlags): Promise<void> {
  const { out: folder, forget } = flags;
  if (forget !== undefined && (folder ?? flags.continuous) !== undefined)
    throw new UsageError("--forget takes no backup, so omit --out and --continuous");
  if (forget !== undefined) return forgetBackup(flags, forget);
  if (folder === undefined) throw new UsageError("required option '--out <location>' not specified");
  const wrongKey = keyError(process.env[keyVariable], folder);
  if (wrongKey !== undefined) throw new UsageError(wrongKey);
  if (flags.since !== undefined && isInBucket(flags.since) !== isInBucket(folder))
    throw new UsageError("--out and --since must both be folders, or both be in S3");
  const tables = flags.tables === undefined ? undefined : listArgument(flags.tables);
  const options = { folder, tables, rateBytes: (flags.rate ?? Number.POSITIVE_INFINITY) * MiB };
  if (flags.continuous !== true) return backUpOnce(flags, options);
  if ((flags.incremental ?? flags.since) !== undefined)
    throw new UsageError("--continuous resumes by itself, so omit --incremental and --since");
  return backUpContinuously(flags, { ...options, retentionMs: flags.retention });
}

async function backUpOnce(
  flags: BackupFlags,
  options: Pick<BackupOptions, "folder" | "tables" | "rateBytes">,
): Promise<void> {
  if (flags.retention !== undefined) throw new UsageError("--retention needs --continuous");
  if (flags.standby !== undefined) throw new UsageError("--standby needs --continuous");
  if ((flags.incremental === true) !== (flags.since !== undefined))
    throw new UsageError("--incremental and --since FOLDER must be used together; FOLDER is the base backup");
  const startedMs = performance.now();
  const job = { ...options, since: flags.since, resumes: flags.resume === true, onWarning: note };
  const manifest = await inBackground("backup", { ...flags, isBackup: true }, (client, command) =>
    takeBackup(client, { ...job, ...command }).catch(async (error: unknown) => {
      const isTemporary = command.signal.aborted || !(error instanceof FaultError) || error.retry !== "no";
      if (isTemporary && flags.json !== true && (await readCheckpoint(job.folder)) !== undefined)
        note("continue with --resume before the log is trimmed");
      throw error;
    }),
  );
  const seconds = Math.round(performance.now() - startedMs) / 1000;
  const lines = manifest.tables.map(({ name, full, rows, files, checkpoints = [], digest }) => ({
    table: name,
    kind: full ? "full" : "incremental",
    rows,
    records: files.reduce((sum, file) => sum + file.records, 0) + checkpoints.reduce((sum, one) => sum + one.rows, 0),
    bytes: [...files, ...partsIn(checkpoints).filter(({ backup }) => backup === undefined)].reduce(
      (sum, file) => sum + file.bytes,
      0,
    ),
    digest,
  }));
  const { fromMs, toMs } = manifest.cut;
  if (flags.json === true)
    return writeJson({ id: manifest.id, folder: flags.out, seconds, cutMs: toMs - fromMs, tables: lines });
  await writeTable(
    ["TABLE", "KIND", "ROWS", "RECORDS WRITTEN", "BYTES", "DIGEST"],
    lines.map((line) => Object.values(line)),
  );
  await write(
    `complete in ${seconds.toFixed(1)} s; cut at ${new Date(fromMs).toISOString()}, within ${toMs - fromMs} ms\n`,
  );
}

async function restore(flags: RestoreFlags): Promise<void> {
  const { cluster, settingsOnly, at: atMs, checkpoint, check, filesOnly } = flags;
  if ((cluster ?? settingsOnly) && (flags.tables ?? flags.as ?? flags.tenant) !== undefined)
    throw new UsageError("--cluster and --settings-only restore no single tables, so omit --tables, --as and --tenant");
  if (settingsOnly && (cluster ?? atMs ?? checkpoint ?? check ?? filesOnly) !== undefined)
    throw new UsageError("--settings-only restores the latest settings; omit --cluster, --at, --checkpoint and checks");
  const tables = flags.tables === undefined ? undefined : listArgument(flags.tables);
  const names = new Map((flags.as ?? []).map(renaming));
  const notes: string[] = [];
  const onWarning = (text: string): void => {
    notes.push(text);
    if (flags.json !== true) note(text);
  };
  let at: string | undefined;
  const onTime = (atMs: number): void => {
    at = timeText(atMs);
  };
  const options = { folder: flags.from, atMs, tenant: flags.tenant, tables, names, onWarning, onTime };
  try {
    const isCheck = check === true || filesOnly === true;
    const outcome = await (isCheck ? runCheck : runRestore)(flags, options);
    await report(flags, outcome, notes, at);
  } catch (error) {
    if (!(error instanceof FaultError) || notes.length === 0) throw error;
    throw new FaultError(fault(error.code, error.message, { ...error.detail, notes }));
  }
}

interface Outcome {
  readonly tables: readonly Restored[];
  readonly settings?: RestoredSettings;
  /** What `--check` verified. Absent after an actual restore. */
  readonly scope?: "files" | "cluster";
}

async function runRestore(flags: RestoreFlags, options: CheckOptions): Promise<Outcome> {
  const rateBytes = flags.rate === undefined ? undefined : flags.rate * MiB;
  const job = { ...options, rateBytes, checkpoint: flags.checkpoint };
  return inBackground<Outcome>("restore", flags, async (client, command) => {
    if (flags.cluster === true) return restoreWhole(client, { ...job, ...command });
    if (flags.settingsOnly === true) return { tables: [], settings: await restoreSettingsOnly(client, job) };
    return { tables: await restoreBackup(client, { ...job, ...command }) };
  });
}

async function runCheck(flags: RestoreFlags, options: CheckOptions): Promise<Outcome> {
  const client = flags.filesOnly === true ? undefined : await connectIfRunning(flags);
  try {
    if (flags.cluster === true) await checkWholeRestore(client, options);
    else if (flags.filesOnly === true && flags.tables === undefined) await checkClusterFiles(options.folder);
    const tables = await runLongCommand("check", flags.json !== true, (command) =>
      checkRestore(client, { ...options, ...command }),
    );
    return { tables, scope: client === undefined ? "files" : "cluster" };
  } catch (error) {
    if (!(error instanceof FaultError) || error.code !== "TABLE_EXISTS") throw error;
    throw new FaultError(fault(error.code, `${error.message}. To check the backup alone, use --files-only`));
  } finally {
    await client?.close();
  }
}

/** Connects if a cluster is running. Failing to connect is an error if the cluster was named with --url. */
async function connectIfRunning(flags: RestoreFlags): Promise<Client | undefined> {
  try {
    return await connect(await addressFor(flags));
  } catch (error) {
    if (flags.url !== undefined || !(error instanceof FaultError) || error.code === "FORBIDDEN") throw error;
    return undefined;
  }
}

const verdicts = {
  files: "checked the files only, without a cluster: they can be restored into an empty one",
  cluster: "checked the files and the cluster: the backup can be restored there",
} as const;

async function report(
  { json, settingsOnly }: RestoreFlags,
  { tables, settings, scope }: Outcome,
  notes: readonly string[],
  at: string | undefined,
): Promise<void> {
  if (json === true)
    return writeJson({ checked: scope !== undefined, scope, at, tables, ...(settings && { settings }), notes });
  if (settingsOnly !== true)
    await writeTable(
      ["TABLE", scope === undefined ? "RESTORED AS" : "CHECKED AS", "ROWS", "DIGEST (SAME)", "EXPIRED"],
      tables.map((line) => Object.values(line)),
    );
  if (settings !== undefined) await write(settingsText(settings));
  if (at !== undefined) await write(`as of ${at}\n`);
  if (scope !== undefined) await write(`${verdicts[scope]}\n`);
}

function settingsText(settings: RestoredSettings): string {
  const { users = 0, revocations = 0, policy, calendarDays = 0, profiles = 0, loadHistoryHours = 0 } = settings;
  return `users: ${users}; revocations: ${revocations}; policy: ${policy === true ? "restored" : "unchanged"}; special days: ${calendarDays}; profiles: ${profiles}; hours of load history: ${loadHistoryHours}\n`;
}

function renaming(text: string): readonly [string, string] {
  const [from, to, ...more] = text.split("=");
  if (from === undefined || to === undefined || to === "" || more.length > 0)
    throw new UsageError(`--as must be OLD=NEW, such as users=users2, not ${JSON.stringify(text)}`);
  return [from, to];
}

/** Lowers this process's CPU priority in favour of servers on the same machine. */
function lowerPriority(): void {
  try {
    setPriority(constants.priority.PRIORITY_LOW);
  } catch {
    // If that is not permitted, run at normal priority.
  }
}

/** Runs `work` at low priority, with a progress bar on a terminal. */
function inBackground<T>(
  name: string,
  flags: Parameters<typeof withClient>[0],
  work: (client: Client, command: LongCommand) => Promise<T>,
): Promise<T> {
  lowerPriority();
  return withClient(flags, (client) => runLongCommand(name, flags.json !== true, (command) => work(client, command)));
}
