// Runs the system's PostgreSQL in a temporary folder and queries it with `psql`. PostgreSQL refuses to run as root, so
// the `postgres` user is used in that case. The socket is in a private folder, and TCP connections need a password.

import { execFile, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { chown, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { freePorts } from "../../../../cluster/nats-server/ports.js";
import { until } from "../../../../cluster/nats-server/until.js";
import type { Cleanup } from "../../live/cleanup.js";
import { endChild, hasEnded } from "../../live/processes.js";
import type { PeerAddress } from "./peer.js";

const run = promisify(execFile);
const debianFolder = "/usr/lib/postgresql";
const stopMs = 300_000;
const readyMs = 30_000;
export const postgresHost = "127.0.0.1";
const password = randomUUID();
export const postgresUser = "bench";

export interface Postgres {
  readonly pid: number;
  readonly port: number;
  readonly dataDir: string;
  /** Arguments that connect a PostgreSQL program to this server. */
  readonly connection: readonly string[];
  /** Runs statements in one session and returns the unaligned output. */
  ask(sql: string): Promise<string>;
  /** Shuts down after a checkpoint. */
  stop(): Promise<void>;
}

export interface PostgresOptions {
  /** Server settings of the form `name=value`. */
  readonly settings?: readonly string[];
  readonly standbyOf?: Postgres;
  /** Provides an existing data folder at the given path. */
  readonly restore?: ((dataDir: string) => Promise<void>) | undefined;
  /** Receives the server's process id before the program is loaded. */
  beforeStart?(pid: number): void;
}

/** The program of the newest server that Debian has installed, or else the one on the PATH. */
export function postgresProgram(name: string): string {
  const versions = existsSync(debianFolder) ? readdirSync(debianFolder).sort((a, b) => Number(b) - Number(a)) : [];
  const folders = versions.map((version) => join(debianFolder, version, "bin"));
  return join(folders.find((folder) => existsSync(join(folder, "postgres"))) ?? "", name);
}

/** Describes a missing prerequisite, if any. */
export function postgresMissing(): Promise<string | undefined> {
  return run(postgresProgram("postgres"), ["--version"]).then(
    () => undefined,
    () => "the PostgreSQL server was not found; run `apt-get install postgresql`, or put its programs on the PATH",
  );
}

export async function startPostgres(
  cleanup: Cleanup,
  { settings = [], standbyOf, restore, beforeStart }: PostgresOptions = {},
): Promise<Postgres> {
  const owner = process.getuid?.() === 0 ? await idsOf("postgres") : undefined;
  const folder = await mkdtemp(join(tmpdir(), "foreshard-postgres-"));
  cleanup.later(() => rm(folder, { recursive: true, force: true, maxRetries: 5 }));
  if (owner !== undefined) await chown(folder, owner.uid, owner.gid);
  const data = join(folder, "data");
  const [program, args] = creationCommand(standbyOf);
  await (restore?.(data) ?? run(postgresProgram(program), ["-D", data, ...args], { ...owner, cwd: folder }));
  const [port = 0] = await freePorts(1);
  const flags = ["listen_addresses=", "shared_buffers=512MB", ...settings].flatMap((setting) => ["-c", setting]);
  const server = [postgresProgram("postgres"), "-D", data, "-p", String(port), "-k", folder, ...flags];
  const child = spawn("/bin/sh", ["-c", 'read -r _; exec "$@"', "sh", ...server], {
    ...owner,
    cwd: folder,
    stdio: ["pipe", "ignore", "pipe"],
  });
  cleanup.later(() => endChild(child, "SIGQUIT"));
  if (child.pid !== undefined) beforeStart?.(child.pid);
  child.stdin.end();
  let log = "";
  child.stderr.on("data", (chunk: Buffer) => {
    log = `${log}${chunk}`.slice(-2000);
  });
  const connection = ["-h", folder, "-p", String(port), "-U", postgresUser];
  const ask = (sql: string): Promise<string> => psql(connection, sql);
  const isUp = await until(
    () =>
      ask("select 1").then(
        () => true,
        () => hasEnded(child),
      ),
    readyMs,
    100,
  );
  if (!isUp || hasEnded(child) || child.pid === undefined) throw new Error(`PostgreSQL did not start:\n${log}`);
  return { pid: child.pid, port, dataDir: data, connection, ask, stop: () => endChild(child, "SIGINT", stopMs) };
}

/** Creates a table for the load generator, unless it exists. The server must listen on `postgresHost`. */
export async function documentTable({ ask, port }: Postgres, table: string): Promise<PeerAddress> {
  await ask(`alter role ${postgresUser} password '${password}'`);
  await ask(`create table if not exists ${table} (key text primary key, doc jsonb not null)`);
  return { kind: "postgres", port, password, table };
}

function creationCommand(primary: Postgres | undefined): readonly [program: string, args: readonly string[]] {
  return primary === undefined
    ? ["initdb", ["-U", postgresUser, "--auth-local=trust", "--auth-host=scram-sha-256", "-E", "UTF8", "--no-locale"]]
    : ["pg_basebackup", [...primary.connection, "--write-recovery-conf", "--checkpoint=fast"]];
}

async function psql(connection: readonly string[], sql: string): Promise<string> {
  const args = ["-X", "-q", "-A", "-t", ...connection, "-d", "postgres", "-v", "ON_ERROR_STOP=1", "-c", sql];
  return (await run(postgresProgram("psql"), args, { maxBuffer: 16 * 1024 * 1024 })).stdout;
}

async function idsOf(user: string): Promise<{ readonly uid: number; readonly gid: number }> {
  try {
    const id = async (flag: string): Promise<number> => Number((await run("id", [flag, user])).stdout);
    return { uid: await id("-u"), gid: await id("-g") };
  } catch {
    throw new Error(`PostgreSQL cannot run as root, and there is no user ${user}; create it or run as another user`);
  }
}
