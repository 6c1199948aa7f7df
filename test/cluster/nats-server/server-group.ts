// A NATS cluster that a test grows and damages, as an operator's would be. It has no user for the system account.

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { findBinary } from "../../../cluster/nats-server/binary.js";
import { countServers } from "../../../cluster/nats-server/census.js";
import { freePorts } from "../../../cluster/nats-server/ports.js";
import { until } from "../../../cluster/nats-server/until.js";
import { freeze } from "../../freeze.js";
import { hangMs } from "../../hang.js";
import { accountWith } from "./external-server.js";
import { type Bench, unwrap } from "./support.js";

const maxServers = 5;
const seeds = 3;

export class ServerGroup {
  private readonly processes = new Map<string, ChildProcess>();

  private constructor(
    private readonly bench: Bench,
    private readonly folder: string,
    private readonly ports: readonly number[],
    private readonly account: object,
  ) {}

  /** Starts the servers s1 to s3. */
  static async start(bench: Bench, account: object = accountWith()): Promise<ServerGroup> {
    const group = new ServerGroup(bench, await bench.folder(), await freePorts(2 * maxServers), account);
    await Promise.all([1, 2, 3].map((number) => group.add(number)));
    return group;
  }

  get addresses(): string[] {
    return this.ports.slice(0, seeds).map((port) => `127.0.0.1:${port}`);
  }

  get url(): string {
    return this.addresses.map((address) => `nats://app:secret@${address}`).join(",");
  }

  /** Starts or restarts a server. */
  async add(number: number): Promise<void> {
    const name = `s${number}`;
    const address = (at: number): string => `127.0.0.1:${this.ports[at]}`;
    const routes = Array.from({ length: seeds }, (_, at) => `nats-route://${address(maxServers + at)}`);
    const config = {
      server_name: name,
      listen: address(number - 1),
      jetstream: { store_dir: join(this.folder, name), max_file_store: 8 * 1024 ** 3, max_memory_store: 1024 ** 3 },
      cluster: { name: "test", listen: address(maxServers + number - 1), routes },
      ...this.account,
    };
    const file = join(this.folder, `${name}.conf`);
    await writeFile(file, JSON.stringify(config, null, 2));
    const server = spawn(unwrap(await findBinary(undefined)).path, ["-c", file], { stdio: "ignore" });
    const exited = once(server, "exit");
    this.processes.set(name, server);
    this.bench.last(() => {
      server.kill("SIGKILL");
      return exited;
    });
    await until(async () => server.exitCode !== null || (await countServers([config.listen], 1)) > 0, hangMs);
    assert.equal(server.exitCode, null, "the server refused its configuration");
  }

  kill(name: string): void {
    assert.ok(this.processes.get(name)?.kill("SIGKILL"));
  }

  freeze(name: string): Promise<void> {
    return freeze(this.processes.get(name)?.pid ?? assert.fail(`${name} is not running`));
  }
}
