// Three NATS servers on loopback addresses, with the configuration that release 0.4 generates for three machines.

import { type ChildProcess, spawn } from "node:child_process";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect, type NatsConnection } from "nats";
import { findBinary } from "../../../cluster/nats-server/binary.js";
import type { UserCredentials } from "../../../cluster/nats-server/credentials.js";
import { freePorts } from "../../../cluster/nats-server/ports.js";
import { until } from "../../../cluster/nats-server/until.js";
import type { Result } from "../../../src/base/kernel/fault.js";
import type { Cleanup } from "../live/cleanup.js";
import { endChild } from "../live/processes.js";
import type { Login } from "../live/query-client.js";
import { run, scriptOf } from "./release.js";

export const machineNames = ["east", "west", "north"] as const;

const placeholderFolder = "/MACHINE_FOLDER";
const addressOf = (index: number): string => `127.0.0.${index + 1}`;

export class NatsServers {
  private readonly processes: ChildProcess[] = [];

  private constructor(
    private readonly folder: string,
    readonly login: Login,
    private readonly core: UserCredentials,
  ) {}

  /** Creates `folder` with a subfolder for each machine. */
  static async start(cleanup: Cleanup, build: string, folder: string): Promise<NatsServers> {
    const [port, routePort] = await freePorts(2);
    await run(process.execPath, [
      ...[scriptOf(build, "foreshard"), "machines", "--out", folder, "--folder", placeholderFolder],
      ...["--servers", machineNames.map((name, index) => `${name}=${addressOf(index)}`).join()],
      ...["--port", String(port), "--route-port", String(routePort)],
    ]);
    const creds = JSON.parse(await readFile(join(folder, machineNames[0], "creds.json"), "utf8"));
    const addresses = machineNames.map((_, index) => `${addressOf(index)}:${port}`);
    const servers = new NatsServers(folder, { ...creds.client, servers: addresses }, creds);
    for (const name of machineNames) await adaptConfig(join(folder, name));
    const { path } = unwrap(await findBinary(undefined));
    for (const name of machineNames) {
      const child = spawn(path, ["-c", join(folder, name, "nats.conf")], { stdio: "ignore", detached: true });
      servers.processes.push(child);
      cleanup.later(() => endChild(child, "SIGKILL"));
    }
    await awaitLogin(servers.login);
    return servers;
  }

  get clientUrl(): string {
    const { user, pass, servers } = this.login;
    return `nats://${user}:${pass}@${servers[0]}`;
  }

  /** Options for starting hosts on these servers. */
  get startOptions(): readonly string[] {
    const urls = this.login.servers.map((server) => `nats://${server}`).join();
    return ["--nats", urls, "--creds", join(this.folder, machineNames[0], "creds.json")];
  }

  signal(index: number, signal: NodeJS.Signals): void {
    this.processes[index]?.kill(signal);
  }

  connectCore(): Promise<NatsConnection> {
    const { user, pass, inboxPrefix } = this.core;
    return connect({ servers: [...this.login.servers], user, pass, inboxPrefix });
  }
}

async function adaptConfig(folder: string): Promise<void> {
  const file = join(folder, "nats.conf");
  // Disable HTTP monitoring, because all three servers would bind the same address and port.
  const { http: _, ...config } = JSON.parse((await readFile(file, "utf8")).replaceAll(placeholderFolder, folder));
  await writeFile(file, JSON.stringify(config, null, 2));
}

async function awaitLogin({ servers, user, pass }: Login): Promise<void> {
  for (const server of servers) {
    const accepts = (): Promise<boolean> =>
      connect({ servers: server, user, pass }).then(
        (nats) => nats.close().then(() => true),
        () => false,
      );
    if (!(await until(accepts, 30_000, 100))) throw new Error(`the NATS server ${server} does not accept ${user}`);
  }
}

function unwrap<T>(result: Result<T>): T {
  if (!result.ok) throw new Error(result.fault.message);
  return result.value;
}
