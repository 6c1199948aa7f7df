// Runs the combined workload against a real cluster: through the client library, plain NATS requests, a JetStream
// consumer and the command line.

import { execFile } from "node:child_process";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { connect as connectNats } from "nats";
import { createClient } from "../../../cluster/client/client.js";
import { connect, FaultError } from "../../../cluster/client/index.js";
import { changeStreamOf } from "../../../src/api/protocol/change-subjects.js";
import { limits } from "../../../src/base/config/limits.js";
import { fault } from "../../../src/base/kernel/fault.js";
import type { Cleanup } from "../live/cleanup.js";
import { type Login, openQueryClient } from "../live/query-client.js";
import type { Environment, FeedEntry, Session } from "./environment.js";
import { plainCall } from "./plain-call.js";

/** The client library and the command line of a build. */
export interface Programs {
  readonly connect: typeof connect;
  readonly cli: string;
}

const ownPrograms: Programs = {
  connect,
  cli: fileURLToPath(new URL("../../../scripts/foreshard.js", import.meta.url)),
};
const commandTimeoutMs = 180_000;
const maxReadAttempts = 3;

export interface LiveCluster {
  readonly login: Login;
  /** Where backups are written. */
  readonly folder: string;
  readonly ready: { readonly natsUrl: string };
  /** The size of each stream of published changes, if the default would not fit. */
  readonly streamBytes?: number | undefined;
}

export async function liveEnvironment(
  cleanup: Cleanup,
  cluster: LiveCluster,
  losesLog: boolean,
  programs = ownPrograms,
): Promise<Environment> {
  const { login, folder, streamBytes } = cluster;
  const logins = new Map<string | undefined, Login>();
  const { admin, close } = await programs.connect(cluster.ready.natsUrl);
  cleanup.later(close);
  const plain = await openQueryClient(login);
  cleanup.later(() => plain.close());
  const command = (...args: readonly string[]) => {
    const env = { ...process.env, FORESHARD_URL: cluster.ready.natsUrl };
    return promisify(execFile)(process.execPath, [programs.cli, ...args], { env, timeout: commandTimeoutMs });
  };
  return {
    skewMs: 1500,
    maxDelayMs: 10_000,
    thinkMs: 200,
    operatorMs: 8000,
    batchBytes: limits.batchBytes,
    losesLog,
    request: plainCall(plain.ask),
    async addUser(options) {
      const { user, pass } = await admin.addUser(options);
      logins.set(user, { ...login, user, pass });
    },
    async connect(kind, user) {
      const session = await openSession(programs, kind, logins.get(user) ?? login);
      cleanup.later(session.exit);
      return session;
    },
    async connectTenant(tenant, ttlMs) {
      const { id, user, pass } = await admin.addTenantCredential(ttlMs === undefined ? { tenant } : { tenant, ttlMs });
      const session = await openSession(programs, "library", { ...login, user, pass }).catch((error: unknown) => {
        // The server rejects a login while no supervisor answers, or if the credential has expired already.
        throw new FaultError(fault("UNAVAILABLE", String(error)));
      });
      cleanup.later(session.exit);
      return { ...session, id };
    },
    async backup(name, tables, since) {
      const incremental = since === undefined ? [] : ["--incremental", "--since", join(folder, since)];
      await command("backup", "--out", join(folder, name), "--tables", tables.join(), ...incremental);
    },
    backUpContinuously(name, warnings) {
      const running = command("backup", "--continuous", "--out", join(folder, name));
      running.child.stderr?.on("data", (text) => warnings.push(String(text).trim()));
      const ended = running.then(
        () => undefined,
        (error: { readonly signal?: unknown }) => (error.signal == null ? error : undefined),
      );
      cleanup.later(async () => void running.child.kill("SIGKILL"));
      return {
        async stop(isAbrupt) {
          running.child.kill(isAbrupt ? "SIGKILL" : "SIGTERM");
          const error = await ended;
          if (error !== undefined) throw error;
        },
      };
    },
    backupFolder: (name) => join(folder, name),
    async restore(name, newNames, atMs) {
      const args = [
        "restore",
        "--from",
        join(folder, name),
        ...(atMs === undefined ? [] : ["--at", String(atMs), "--tables", [...newNames.keys()].join()]),
        ...[...newNames].flatMap((pair) => ["--as", pair.join("=")]),
      ];
      await command(...args, "--check");
      await command(...args);
    },
    async publish(table) {
      await admin.publishChanges({ table, ...(streamBytes && { maxBytes: streamBytes }) }).catch((error: unknown) => {
        // All supervisors of 0.2 race to create the stream, and a loser may reply first.
        if (!/JetStream refused it: stream name already|publishes its changes already/.test(String(error))) throw error;
      });
      return () => readStreamWithRetries(login, changeStreamOf(table));
    },
    log: () => undefined,
  };
}

async function openSession(programs: Programs, kind: "library" | "plain", login: Login): Promise<Session> {
  if (kind === "plain") {
    // As docs/operate/security.md advises: a valid login is rejected while no supervisor answers.
    const { ask, close } = await openQueryClient(login, { ignoreAuthErrorAbort: true });
    return { client: createClient(plainCall(ask), close), exit: close };
  }
  const credentials = `${encodeURIComponent(login.user)}:${encodeURIComponent(login.pass)}`;
  const client = await programs.connect({ servers: login.servers.map((server) => `nats://${credentials}@${server}`) });
  return { client, exit: client.close };
}

/** In a NATS cluster, the first pull can overtake the new consumer's subscription and find no responders. */
async function readStreamWithRetries(login: Login, stream: string): Promise<FeedEntry[]> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await readStream(login, stream);
    } catch (error) {
      if (attempt === maxReadAttempts || !/no responders/.test(String(error))) throw error;
    }
  }
}

async function readStream({ servers, user, pass }: Login, stream: string): Promise<FeedEntry[]> {
  const nats = await connectNats({ servers: [...servers], user, pass });
  try {
    const consumer = await nats.jetstream({ domain: "changes" }).consumers.get(stream);
    const entries: FeedEntry[] = [];
    for (let count = 1; count > 0;) {
      count = 0;
      for await (const message of await consumer.fetch({ max_messages: 2000, expires: 1000 })) {
        count++;
        const entry = message.json<FeedEntry>();
        if (entry.key !== undefined) entries.push(entry);
      }
    }
    return entries;
  } finally {
    await nats.close();
  }
}
