// Implements `foreshard recover`.

import { setTimeout as pause } from "node:timers/promises";
import { type Command, Option } from "commander";
import type { Client } from "../../cluster/client/index.js";
import type { RecoveryNode, RecoveryStatus } from "../../src/api/protocol/recovery-status.js";
import { exitCodes } from "./failure.js";
import { commandOf } from "./operation-command.js";
import { write, writeJson, writeTable } from "./output.js";
import { acting, type CommonOptions, withClient, withCommon } from "./session.js";

interface RecoverOptions extends CommonOptions {
  readonly force?: boolean;
  readonly keepLedger?: boolean;
}

const pollIntervalMs = 200;
const settleTimeoutMs = 30_000;

const diskTexts: Readonly<Record<RecoveryNode["state"], string>> = {
  complete: "complete",
  incomplete: "may lack its last writes",
  missing: "missing",
  excluded: "holds replicas that this ledger does not know",
};
const exclusionRemedy =
  "A node with the disk of another cluster or history cannot join. If that disk holds the data that you want, stop " +
  "the cluster, and set aside the NATS data and the other nodes' folders. Otherwise set aside that node's folder.";

export function addRecoverCommand(program: Command): void {
  withCommon(commandOf(program, "recover"))
    .option("--force", "rebuild from the nodes despite the risks; by default, only the findings are shown")
    .addOption(
      new Option("--keep-ledger", "continue with the metadata in NATS, and give up what it lacks").conflicts("force"),
    )
    .action(acting((options: RecoverOptions) => withClient(options, (client) => recover(client, options))));
}

async function recover(client: Client, options: RecoverOptions): Promise<void> {
  const found = await settledStatus(client);
  if (options.json !== true) for (const status of found) await show(status);
  const isRebuilding = !found.every(isIntact) && (options.force === true || options.keepLedger === true);
  if (isRebuilding) await client.admin.recover(options.keepLedger === true ? "ledger" : "nodes");
  const intact = isRebuilding ? await becomesAvailable(client) : found.every(isIntact);
  if (options.json === true) await writeJson({ partitions: found, intact });
  else if (isRebuilding) await write(intact ? "recovered; check with: foreshard doctor\n" : "not recovered yet\n");
  if (!intact) process.exitCode = exitCodes.fault;
}

function isIntact({ state }: RecoveryStatus): boolean {
  return state === "intact";
}

function settledStatus({ admin }: Client): Promise<readonly RecoveryStatus[]> {
  return poll(
    () => admin.recovery(),
    (all) => all.every(({ state }) => state !== "checking" && state !== "recovering"),
  );
}

/** Routers list tables only once they have read the recovered ledgers. */
function becomesAvailable({ cluster }: Client): Promise<boolean> {
  return poll(
    () =>
      cluster.tables().then(
        () => true,
        () => false,
      ),
    Boolean,
  );
}

async function poll<T>(read: () => Promise<T>, isFinal: (value: T) => boolean): Promise<T> {
  for (const endMs = performance.now() + settleTimeoutMs; ; await pause(pollIntervalMs)) {
    const value = await read();
    if (isFinal(value) || performance.now() >= endMs) return value;
  }
}

async function show({ partition, state, cause, source, tables, nodes, risks, remedy }: RecoveryStatus): Promise<void> {
  const summary = state === "intact" ? "needs no recovery" : "is waiting for its nodes";
  await write(`${cause || `control partition ${partition} ${summary}`}\n`);
  const hasExcluded = nodes.some((node) => node.state === "excluded");
  if (state === "intact" && !hasExcluded) return;
  if (source !== "") await write(`newest metadata: on ${source}; tables: ${tables.join(", ") || "none"}\n`);
  await writeTable(
    ["NODE", "RUNNING", "LAST RECORD", "DISK"],
    nodes.map((one) => [one.node, one.isRunning ? "yes" : "no", one.seq || "-", diskTexts[one.state]]),
  );
  for (const risk of risks) await write(`risk: ${risk}\n`);
  if (remedy !== "") await write(`next: ${remedy}\n`);
  if (state === "intact") await write(`${exclusionRemedy}\n`);
}
