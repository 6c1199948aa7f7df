// Implements `foreshard machines`, which generates one configuration folder per machine of a cluster.

import { chmod, mkdir } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import type { Command } from "commander";
import { FaultError } from "../../cluster/client/index.js";
import { generateCredentials, writePrivate } from "../../cluster/nats-server/credentials.js";
import {
  machineFiles,
  parseMachines,
  readMachineCredentials,
  serversText,
} from "../../cluster/nats-server/machines.js";
import { replaceFile, syncFolder } from "../../cluster/platform/durable-file.js";
import type { TlsPaths } from "../../cluster/runtime/nats-address.js";
import { UsageError } from "./failure.js";
import { note, write, writeJson } from "./output.js";
import { acting, positive } from "./session.js";

interface Flags {
  readonly servers: string;
  readonly out: string;
  readonly folder: string;
  readonly port: number;
  readonly routePort: number;
  readonly monitorPort: number;
  readonly durability: string;
  readonly maxStore: number;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsCa?: string;
  readonly keepPasswords?: string;
  readonly json?: boolean;
}

const gib = 2 ** 30;
const example = `
Examples:
  $ foreshard machines --servers east=10.0.0.1,west=10.0.0.2,north=10.0.0.3 --out machines
Copy each folder to its machine (see docs/operate/deployment.md). Every run without --keep-passwords generates new passwords.`;

export function addMachinesCommand(program: Command): void {
  program
    .command("machines")
    .description("generate NATS configurations, passwords and systemd units for a multi-machine cluster")
    .requiredOption("--servers <list>", "name=address of each machine, comma-separated; 3, 5, 7 or 9")
    .requiredOption("--out <folder>", "where the files are written, in a folder for each machine; must not exist")
    .option("--folder <path>", "cluster folder on each machine", "/var/lib/foreshard")
    .option("--port <port>", "port of the nats-servers for clients", positive("--port"), 4222)
    .option("--route-port <port>", "port for routes between nats-servers", positive("--route-port"), 6222)
    .option("--monitor-port <port>", "NATS monitoring port, on loopback", positive("--monitor-port"), 8222)
    .option("--durability <when>", "always or interval: see foreshard-start --help", "always")
    .option("--max-store <GiB>", "disk limit per nats-server", positive("--max-store"), 20)
    .option("--tls-cert <path>", "certificate on each machine; with --tls-key and --tls-ca everything is encrypted")
    .option("--tls-key <path>", "private key for --tls-cert")
    .option("--tls-ca <path>", "CA that issued all certificates")
    .option("--keep-passwords <file>", "creds.json of an existing cluster; then restart all nats-servers together")
    .option("--json", "machine-readable output")
    .addHelpText("after", example)
    .action(acting(writeMachines));
}

async function writeMachines(flags: Flags): Promise<void> {
  const machines = parseMachines(flags.servers);
  if (!machines.ok) throw new FaultError(machines.fault);
  const { port, routePort, monitorPort, folder } = flags;
  const durability = (["always", "interval"] as const).find((known) => known === flags.durability);
  if (durability === undefined) throw new UsageError("--durability must be always or interval");
  if (!/^\/[A-Za-z0-9._/-]+$/.test(folder)) throw new UsageError("--folder must be an absolute path without spaces");
  const tls = tlsIn(flags);
  const options = {
    ...{ machines: machines.value, port, routePort, monitorPort, folder, durability },
    maxFileBytes: flags.maxStore * gib,
    ...(tls === undefined ? {} : { tls }),
  } as const;
  const kept = flags.keepPasswords === undefined ? undefined : await readMachineCredentials(flags.keepPasswords);
  if (kept?.ok === false) throw new FaultError(kept.fault);
  const out = resolve(flags.out);
  await mkdir(dirname(out), { recursive: true });
  await mkdir(out, { mode: 0o700 }).catch(() => {
    throw new UsageError(
      `${out} exists or cannot be created; existing passwords are never overwritten, so choose another folder with --out`,
    );
  });
  for (const { path, text, isPrivate } of machineFiles(options, kept?.value ?? generateCredentials())) {
    const file = join(out, path);
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    if (isPrivate) await writePrivate(file, text);
    else {
      await replaceFile(file, text);
      await chmod(file, 0o644);
    }
  }
  for (const created of [out, dirname(out)]) await syncFolder(created);
  const servers = serversText(options, machines.value[0]?.name ?? "");
  const folders = machines.value.map(({ name }) => ({ name, folder: join(flags.out, name) }));
  if (flags.json === true) return writeJson({ machines: folders, servers });
  for (const { folder: where } of folders)
    await write(`${where}: nats.conf creds.json foreshard-nats.service foreshard.service\n`);
  note(
    `copy each folder to ${folder} on its machine (the units to /etc/systemd/system); clients use ${servers} with the "client" of creds.json`,
  );
  note(
    `a nats-server may use ${flags.maxStore} GiB: if a disk has less than ${Math.ceil(flags.maxStore * 1.25)} GiB free, choose a smaller --max-store, because a full disk stops the server`,
  );
}

function tlsIn({ tlsCert, tlsKey, tlsCa }: Flags): Required<TlsPaths> | undefined {
  if (tlsCert === undefined && tlsKey === undefined && tlsCa === undefined) return undefined;
  if (tlsCert === undefined || tlsKey === undefined || tlsCa === undefined)
    throw new UsageError(
      "--tls-cert, --tls-key and --tls-ca must be used together, because the machines use mutual TLS",
    );
  return { cert: tlsCert, key: tlsKey, ca: tlsCa };
}
