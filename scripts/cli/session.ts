// Common options and connection setup. The address comes from `--url`, FORESHARD_URL or connection.json in the data
// folder, in that order.

import { readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import type { Command } from "commander";
import * as z from "zod";
import { type Client, type ConnectOptions, connect, FaultError } from "../../cluster/client/index.js";
import { fault } from "../../src/base/kernel/fault.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { readDuration } from "../../src/base/text/duration.js";
import { readSize } from "../../src/base/text/size.js";
import { UsageError } from "./failure.js";

export interface CommonOptions {
  readonly url?: string;
  readonly creds?: string;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly dataDir?: string;
  readonly json?: boolean;
  readonly deadline?: number;
}

/** Options that every command takes, before or after its name. */
export function withCommon(command: Command): Command {
  return withCommonButDeadline(command).option("--deadline <ms>", "request timeout", milliseconds("--deadline"));
}

/** The common options without the request timeout, for commands that start long-running work. */
export function withCommonButDeadline(command: Command): Command {
  return command
    .option("--url <url>", "nats://user:password@host:port of the cluster (or FORESHARD_URL)")
    .option(
      "--creds <file>",
      "user and password: JSON {user, pass}, as `foreshard user add --out` writes it, or a NATS credentials file",
    )
    .option("--tls-ca <file>", "CA certificate (PEM) for verifying the servers")
    .option("--tls-cert <file>", "client certificate (PEM) for mutual TLS")
    .option("--tls-key <file>", "private key for --tls-cert")
    .option("--data-dir <folder>", "data folder of a cluster on this machine (default: ./data)")
    .option("--json", "machine-readable output");
}

/** A whole number above zero, also as `10k` or `64MiB`. */
export function positive(name: string): (text: string) => number {
  return (text) => {
    const value = readSize(text) ?? Number(text);
    if (Number.isSafeInteger(value) && value > 0) return value;
    throw new UsageError(`${name} must be a whole number above 0, not ${JSON.stringify(text)}`);
  };
}

/** `5000`, `5s` or `500ms`. */
export function milliseconds(name: string): (text: string) => number {
  return (text) => {
    const ms = Math.round(/^\d+$/.test(text.trim()) ? Number(text) : readDuration(text));
    if (Number.isSafeInteger(ms) && ms > 0) return ms;
    throw new UsageError(`${name} must be milliseconds above 0, or a duration such as 5s, not ${JSON.stringify(text)}`);
  };
}

/** Wraps `work` as a command action. It receives the arguments, followed by the command's and the global options. */
export function acting<A extends readonly unknown[]>(
  work: (...given: A) => Promise<void>,
): (...given: unknown[]) => Promise<void> {
  return async (...given) => {
    const command = given.at(-1) as Command;
    await work(...([...given.slice(0, -2), command.optsWithGlobals()] as unknown as A));
  };
}

const connectionFile = z.object({
  natsUrl: z.string(),
  servers: z.array(z.string()).optional(),
  inboxPrefix: z.string().optional(),
  creds: z.string().optional(),
  tls: z.object({ ca: z.string().optional(), cert: z.string().optional(), key: z.string().optional() }).optional(),
});

export async function addressFor(options: CommonOptions): Promise<ConnectOptions> {
  const url = options.url ?? (options.dataDir === undefined ? process.env.FORESHARD_URL : undefined);
  const tls = tlsOf(options);
  const who = {
    ...(options.creds === undefined ? {} : { creds: options.creds }),
    ...(tls === undefined ? {} : { tls }),
  };
  if (url !== undefined && url !== "") return { servers: url, name: "foreshard-cli", ...who };
  const path = join(resolve(options.dataDir ?? "data"), "connection.json");
  const text = await readFile(path, "utf8").catch(() => undefined);
  if (text === undefined)
    throw new FaultError(
      fault(
        "CONFIG",
        `no running cluster was found: there is no ${path}. Start one with: npx foreshard-start; or name one with --url, FORESHARD_URL or --data-dir`,
      ),
    );
  const parsed = connectionFile.safeParse(valueOfJson(text));
  if (!parsed.success)
    throw new FaultError(fault("CONFIG", `${path} is damaged; start the cluster again, or name it with --url`));
  const { natsUrl, inboxPrefix, creds } = parsed.data;
  const files =
    tls ?? tlsOf({ tlsCa: parsed.data.tls?.ca, tlsCert: parsed.data.tls?.cert, tlsKey: parsed.data.tls?.key });
  const common = { name: "foreshard-cli", ...(files === undefined ? {} : { tls: files }) };
  // The user in the URL and the inbox prefix are the operator's, so neither applies to other credentials.
  if (options.creds !== undefined) return { ...common, servers: natsUrl.replace(/[^/,]*@/g, ""), creds: options.creds };
  return {
    ...common,
    servers: natsUrl,
    ...(inboxPrefix === undefined ? {} : { inboxPrefix }),
    // If the URL already names a client user, ignore `creds`, which are then the cluster's internal credentials.
    ...(creds === undefined || natsUrl.includes("@") ? {} : { creds }),
  };
}

function tlsOf({
  tlsCa,
  tlsCert,
  tlsKey,
}: { readonly [N in "tlsCa" | "tlsCert" | "tlsKey"]?: string | undefined }): ConnectOptions["tls"] {
  if (tlsCa === undefined && tlsCert === undefined && tlsKey === undefined) return undefined;
  return {
    ...(tlsCa === undefined ? {} : { ca: tlsCa }),
    ...(tlsCert === undefined ? {} : { cert: tlsCert }),
    ...(tlsKey === undefined ? {} : { key: tlsKey }),
  };
}

/** Runs `work` with a connected client, and always closes the client. */
export async function withClient<T>(
  options: CommonOptions & Pick<ConnectOptions, "isBackup">,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const client = await connect({ ...(await addressFor(options)), isBackup: options.isBackup === true });
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

/** `{deadlineMs}` when one was given. */
export function deadlineOf({ deadline }: CommonOptions): { deadlineMs?: number } {
  return deadline === undefined ? {} : { deadlineMs: deadline };
}
