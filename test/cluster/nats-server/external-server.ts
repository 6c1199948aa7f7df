// NATS servers that a test configures itself, as an operator would, and clusters that join them.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Check } from "../../../cluster/monitoring/health/checks.js";
import { findBinary } from "../../../cluster/nats-server/binary.js";
import { countServers } from "../../../cluster/nats-server/census.js";
import { freePorts } from "../../../cluster/nats-server/ports.js";
import { until } from "../../../cluster/nats-server/until.js";
import { startCluster } from "../../../cluster/supervisor/cluster.js";
import { decodeOptions } from "../../../cluster/supervisor/options.js";
import type { RunningCluster } from "../../../cluster/supervisor/running.js";
import type { Result } from "../../../src/base/kernel/fault.js";
import { hangMs } from "../../hang.js";
import { type Bench, unwrap } from "./support.js";

export interface ExternalServer {
  readonly url: string;
  reload(config: object): Promise<void>;
}

/** The configuration of one account with these JetStream limits. */
export function accountWith(limits: object | "enabled" = "enabled"): object {
  return { accounts: { APP: { jetstream: limits, users: [{ user: "app", password: "secret" }] } } };
}

export async function externalServer(bench: Bench, config: object = accountWith()): Promise<ExternalServer> {
  const folder = await bench.folder();
  const file = join(folder, "nats.conf");
  const listen = `127.0.0.1:${(await freePorts(1))[0]}`;
  const jetstream = { store_dir: folder, max_file_store: 8 * 1024 ** 3, max_memory_store: 1024 ** 3 };
  const write = (more: object) => writeFile(file, JSON.stringify({ listen, jetstream, ...more }, null, 2));
  await write(config);
  const server = spawn(unwrap(await findBinary(undefined)).path, ["-c", file], { stdio: "ignore" });
  const exited = once(server, "exit");
  bench.last(() => {
    server.kill("SIGKILL");
    return exited;
  });
  await until(async () => server.exitCode !== null || (await countServers([listen], 1)) > 0, hangMs);
  assert.equal(server.exitCode, null, "the server refused its configuration");
  return {
    url: `nats://app:secret@${listen}`,
    async reload(changed) {
      await write(changed);
      server.kill("SIGHUP");
    },
  };
}

/** Starts a cluster of three hosts, by default in a new folder. */
export async function startSmall(
  bench: Bench,
  chosen: object,
  notices: string[] = [],
): Promise<Result<RunningCluster>> {
  const small = { dataDir: await bench.folder(), nodes: 1, control: 1, forecasters: 0, logGroups: 1, page: "off" };
  const options = unwrap(decodeOptions({ ...small, ...chosen }));
  const started = await startCluster(options, { onNotice: (notice) => notices.push(notice) });
  if (started.ok) bench.last(() => started.value.stop());
  return started;
}

export async function doctor({ natsUrl }: RunningCluster): Promise<{ passed: boolean; checks: readonly Check[] }> {
  const program = fileURLToPath(new URL("../../../scripts/foreshard.js", import.meta.url));
  const [passed, output] = await new Promise<[boolean, string]>((resolve) => {
    const args = [program, "doctor", "--json", "--url", natsUrl];
    execFile(process.execPath, args, (error, stdout) => resolve([error === null, stdout]));
  });
  return { passed, checks: JSON.parse(output).checks };
}
