// Generates the files for each machine of a cluster: nats-server configuration, credentials and two systemd units.
// - All servers have routes to each other and the same users.
// - Files with passwords are marked private.
// - Only the folder itself has to exist on a machine.
// - The program is systemd's main process. An npm or shell parent would exit on SIGTERM and leave it to be killed.

import { isIP } from "node:net";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { isName } from "../../src/base/names/subjects.js";
import { innerUsers } from "../../src/base/names/users.js";
import { readCredentials } from "../runtime/credentials-file.js";
import type { TlsPaths } from "../runtime/nats-address.js";
import { configText, type Durability } from "./config.js";
import { type Credentials, generateCredentials, publisherOf } from "./credentials.js";

export interface Machine {
  readonly name: string;
  /** IP address or host name at which the other machines reach this one. */
  readonly address: string;
}

export interface MachinesOptions {
  readonly machines: readonly Machine[];
  /** The nats-server ports, which are the same on every machine. */
  readonly port: number;
  readonly routePort: number;
  readonly monitorPort: number;
  /** Folder on each machine for configuration, logs and data. */
  readonly folder: string;
  readonly durability: Durability;
  readonly maxFileBytes: number;
  /** Paths on the machines. */
  readonly tls?: Required<TlsPaths>;
}

export interface MachineFile {
  /** Relative to the output folder. */
  readonly path: string;
  readonly text: string;
  readonly isPrivate: boolean;
}

const maxMachines = 9;

/** Parses `east=10.0.0.1,west=10.0.0.2,north=10.0.0.3`. A majority after a partition needs at least three. */
export function parseMachines(text: string): Result<readonly Machine[]> {
  const machines = text.split(",").map((word): Machine => {
    const [name = "", address = ""] = word.trim().split("=");
    return { name, address };
  });
  const wrong = machines.find(({ name, address }) => !isName(name) || !/^[A-Za-z0-9.:-]+$/.test(address));
  if (wrong !== undefined)
    return fail(
      "CONFIG",
      `invalid machine ${JSON.stringify(`${wrong.name}=${wrong.address}`)}: expected name=address, such as east=10.0.0.1`,
    );
  if (new Set(machines.map(({ name }) => name)).size < machines.length)
    return fail("CONFIG", "two machines have the same name");
  if (machines.length < 3 || machines.length > maxMachines || machines.length % 2 === 0)
    return fail(
      "CONFIG",
      `${machines.length} machines were given: choose 3, 5, 7 or 9, so that one side of a network partition has a majority`,
    );
  return ok(machines);
}

export function machineFiles(options: MachinesOptions, credentials: Credentials): readonly MachineFile[] {
  return options.machines.flatMap((machine) => [
    { path: `${machine.name}/nats.conf`, text: serverText(options, machine, credentials), isPrivate: true },
    { path: `${machine.name}/creds.json`, text: loginText(credentials), isPrivate: true },
    { path: `${machine.name}/foreshard-nats.service`, text: serverUnit(options), isPrivate: false },
    { path: `${machine.name}/foreshard.service`, text: clusterUnit(options, machine), isPrivate: false },
  ]);
}

function serverText(options: MachinesOptions, { name, address }: Machine, credentials: Credentials): string {
  const { machines, port, routePort, monitorPort, folder, durability, maxFileBytes, tls } = options;
  const advertised = isIP(address) === 0 ? { advertise: `${address}:${port}` } : {};
  return configText({
    name,
    port,
    monitorPort,
    // A host name may resolve differently on each network, so listen on all interfaces.
    address: isIP(address) === 0 ? "0.0.0.0" : hostOf(address),
    ...advertised,
    cluster: {
      port: routePort,
      ...(isIP(address) === 0 ? { advertise: `${address}:${routePort}` } : {}),
      routes: machines.filter((other) => other.name !== name).map((other) => `${hostOf(other.address)}:${routePort}`),
    },
    folder: `${folder}/nats`,
    logFolder: folder,
    durability,
    maxFileBytes,
    credentials,
    ...(tls === undefined ? {} : { tls }),
    seats: [],
    streamImports: "all",
  });
}

export function hostOf(address: string): string {
  return isIP(address) === 6 ? `[${address}]` : address;
}

/** The file for `--creds`: a user for each kind of host, and one for clients. */
function loginText(credentials: Credentials): string {
  const { core, client, keeper, node, router, control, forecaster } = credentials;
  const publisher = publisherOf(credentials);
  return `${JSON.stringify({ ...core, client, keeper, node, router, control, forecaster, publisher }, null, 2)}\n`;
}

/** Reads the users in a generated `creds.json`. It lacks those that only the servers use, which get new passwords. */
export async function readMachineCredentials(path: string): Promise<Result<Credentials>> {
  const read = await readCredentials(path);
  if (!read.ok) return read;
  const logins = read.value.kind === "logins" ? read.value.logins : undefined;
  const held: { -readonly [U in keyof Credentials]?: Credentials[U] } = {};
  for (const user of [...innerUsers, "client"] as const) {
    const login = user === "core" ? logins : logins?.[user];
    if (login?.user !== user)
      return fail("CONFIG", `${path} lacks the user ${user}: name a creds.json that foreshard machines generated`);
    held[user] = { user, pass: login.pass, inboxPrefix: `_INBOX_${user}` };
  }
  return ok(generateCredentials(held));
}

/** Lists all servers, the local one first, so that hosts can fail over. */
export function serversText(
  { machines, port, tls }: Pick<MachinesOptions, "machines" | "port" | "tls">,
  first: string,
): string {
  const own = machines.filter(({ name }) => name === first);
  const others = machines.filter(({ name }) => name !== first);
  return [...own, ...others]
    .map(({ address }) => `${tls === undefined ? "nats" : "tls"}://${hostOf(address)}:${port}`)
    .join(",");
}

function serverUnit({ folder }: MachinesOptions): string {
  return unitText({
    description: "NATS server of a Foreshard cluster",
    after: "network-online.target",
    start: `/usr/local/bin/nats-server -c ${folder}/nats.conf`,
    folder,
    more: ["ExecReload=/bin/kill -HUP $MAINPID", "LimitNOFILE=65536"],
  });
}

/** Runs in `/opt/foreshard`, which may be an installation or a clone. systemd unescapes `$$` to `$`. */
const program = `/bin/sh -c 'cd node_modules/foreshard 2>/dev/null; exec node dist/scripts/start.js "$$@"' foreshard-start`;

function clusterUnit(options: MachinesOptions, { name }: Machine): string {
  const { folder, tls } = options;
  const files = tls === undefined ? "" : ` --tls-cert ${tls.cert} --tls-key ${tls.key} --tls-ca ${tls.ca}`;
  return unitText({
    description: `Foreshard, machine ${name}`,
    after: "foreshard-nats.service",
    start: `${program} --nats ${serversText(options, name)} --creds ${folder}/creds.json --machine ${name} --control 1 --isolation processes --data-dir ${folder}/data${files}`,
    folder,
    // SIGTERM goes only to the supervisor, which stops its processes in order, each with a time limit.
    more: ["WorkingDirectory=/opt/foreshard", "TimeoutStopSec=60", "KillMode=mixed"],
  });
}

interface Unit {
  readonly description: string;
  readonly after: string;
  readonly start: string;
  readonly folder: string;
  readonly more: readonly string[];
}

/** Under `/var/lib`, systemd creates the folder and sets its owner. */
function writable(folder: string): string {
  const state = /^\/var\/lib\/(.+)$/.exec(folder)?.[1];
  return state === undefined ? `ReadWritePaths=${folder}` : `StateDirectory=${state}\nStateDirectoryMode=0700`;
}

function unitText({ description, after, start, folder, more }: Unit): string {
  return `[Unit]
Description=${description}
Wants=${after}
After=${after}

[Service]
ExecStart=${start}
${more.join("\n")}
User=foreshard
Restart=always
RestartSec=2
${writable(folder)}
ProtectSystem=strict
ProtectHome=true
NoNewPrivileges=true

[Install]
WantedBy=multi-user.target
`;
}
