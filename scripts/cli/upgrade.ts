// Implements `foreshard upgrade status|hold|release`.

import type { Command } from "commander";
import type { ClusterVersionInfo } from "../../cluster/client/index.js";
import { awaitsRaise, minClusterVersion, protocolVersion, releaseOf } from "../../src/base/config/versions.js";
import { commandOf } from "./operation-command.js";
import { write, writeJson, writeTable } from "./output.js";
import { acting, type CommonOptions, withClient, withCommon } from "./session.js";

export function addUpgradeCommands(program: Command): void {
  const upgrade = program.command("upgrade").description("show, hold or release the cluster version");
  withCommon(commandOf(upgrade, "clusterVersion")).action(acting(status));
  withCommon(commandOf(upgrade, "holdVersion")).action(acting(hold));
  withCommon(commandOf(upgrade, "releaseVersion"))
    .option("--force", "ignore upgraded nodes that are down and discard corrupt settings; stop older processes first")
    .action(acting(release));
}

async function status(options: CommonOptions): Promise<void> {
  await show(await withClient(options, ({ admin }) => admin.clusterVersion()), options);
}

async function hold(options: CommonOptions): Promise<void> {
  await withClient(options, ({ admin }) => admin.holdVersion());
  await status(options);
}

async function release(options: CommonOptions & { readonly force?: boolean }): Promise<void> {
  await show(
    await withClient(options, ({ admin }) => admin.releaseVersion({ force: options.force === true })),
    options,
  );
}

async function show(info: ClusterVersionInfo, options: CommonOptions): Promise<void> {
  if (options.json === true) return writeJson(info);
  await write(`cluster version ${info.version}: ${stateOf(info)}\n`);
  if (awaitsRaise({ clusterVersion: info.version }))
    await write(
      `  release ${releaseOf(protocolVersion)} serves no queries below cluster version ${minClusterVersion}\n`,
    );
  for (const reason of info.waitingFor) await write(`  ${reason}\n`);
  await writeTable(
    ["PROCESS", "VERSION", "RELEASE"],
    info.processes.map(({ name, version }) => [name, version, releaseOf(version)]),
  );
}

function stateOf({ version, latest, held, waitingFor }: ClusterVersionInfo): string {
  if (version >= latest) return "up to date";
  if (held) return `held, so you can roll back to ${releaseOf(version)}; to continue, run: foreshard upgrade release`;
  return waitingFor.length > 0 ? `waiting to be raised to ${latest}` : `being raised to ${latest}`;
}
