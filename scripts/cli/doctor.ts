// Implements `foreshard doctor`, which runs health checks, suggests remedies and exits with 1 if it finds a problem.

import type { Command } from "commander";
import * as z from "zod";
import { addressOf } from "../../cluster/client/address.js";
import { type Client, connect, FaultError, type HealthReport } from "../../cluster/client/index.js";
import { backupChecks } from "../../cluster/monitoring/health/backups.js";
import { type Check, checksOf, type Findings } from "../../cluster/monitoring/health/checks.js";
import { machineStatusSchema } from "../../cluster/monitoring/health/machine-status.js";
import { machineChecks, measurementsOf } from "../../cluster/monitoring/health/machines.js";
import type { Measurements } from "../../cluster/monitoring/health/measurements.js";
import { natsChecks } from "../../cluster/monitoring/health/nats-checks.js";
import { publicationChecks } from "../../cluster/monitoring/health/publications.js";
import { thresholds } from "../../cluster/monitoring/tuning.js";
import { natsStatusSchema } from "../../cluster/nats-server/status.js";
import { packageVersion } from "../../cluster/platform/version.js";
import { askCluster } from "../../cluster/runtime/ask-cluster.js";
import { type Connection, openConnection } from "../../cluster/runtime/connection.js";
import { openInbox } from "../../cluster/runtime/inbox.js";
import { exitCodes, faultOf } from "./failure.js";
import { fetchHealth } from "./health.js";
import { write, writeJson } from "./output.js";
import { acting, addressFor, type CommonOptions, withCommon } from "./session.js";
import { visible } from "./terminal.js";

const discoveryMs = 300;
const statusTimeoutMs = 8_000;

export function addDoctorCommand(program: Command): void {
  withCommon(program.command("doctor"))
    .description("check the cluster and suggest fixes; exits with 1 if a check fails")
    .action(acting(doctor));
}

async function doctor(options: CommonOptions): Promise<void> {
  const inspection = await inspectMachines(options);
  const { checks: clusterChecks, health } = await examine(options, inspection);
  const checks = [...clusterChecks, ...inspection.checks];
  const isHealthy = checks.every(hasNotFailed);
  if (options.json === true) await writeJson({ well: isHealthy, checks, health });
  else await printChecks(checks, conclusionOf(checks, health));
  if (!isHealthy) process.exitCode = exitCodes.fault;
}

const marks = { well: "ok  ", warning: "WARN", wrong: "BAD ", unknown: "?   " } as const;

export function conclusionOf(checks: readonly Check[], health: Examination["health"]): string {
  if (!checks.every(hasNotFailed)) return "Some checks failed; the arrows show what to do.";
  const skipped = checks.filter(({ state }) => state === "unknown").map(({ name }) => name);
  const remarks = [
    ...(health?.verdict.symptom === undefined
      ? []
      : ["some recent requests were slow or failed; see whether that lasts"]),
    ...(checks.some(({ name }) => name === "outlook") ? ["an overload is forecast"] : []),
    ...(skipped.length === 0 ? [] : [`these were not checked: ${skipped.join(", ")}`]),
  ];
  return remarks.length === 0 ? "Nothing is wrong." : `No check failed, but ${remarks.join(". Also, ")}.`;
}

function hasNotFailed({ state }: Check): boolean {
  return state !== "wrong" && state !== "warning";
}

function notChecked(name: string, found: string): Check {
  return { name, state: "unknown", found, remedy: "" };
}

async function printChecks(checks: readonly Check[], conclusion: string): Promise<void> {
  for (const { name, state, found, remedy, evidence = [] } of checks) {
    // Advice on a check that passed does not change the exit code.
    const mark = state === "well" && remedy !== "" ? "NOTE" : marks[state];
    await write(`${mark}  ${name.padEnd(12)} ${visible(found)}\n`);
    for (const line of evidence) await write(`                     ${visible(line)}\n`);
    if (remedy !== "") await write(`                    → ${visible(remedy)}\n`);
  }
  await write(`\n${conclusion}\n`);
}

interface Examination {
  readonly checks: readonly Check[];
  readonly health: HealthReport | null;
}

/** An unreachable cluster is reported as a failed check. */
async function examine(options: CommonOptions, inspection: Inspection): Promise<Examination> {
  const address = await addressFor(options);
  let client: Client;
  try {
    client = await connect(address);
  } catch (error) {
    return unreachable(
      error,
      "Check that the cluster is running (npx foreshard-start), and the address and credentials",
    );
  }
  try {
    const publications = client.cluster.publications().catch(() => undefined);
    const backups = client.cluster
      .backups()
      .then(backupChecks, () => [notChecked("backup", "continuous backups could not be listed")]);
    const [findings, health, plans] = await Promise.all([
      findingsOf(client, inspection),
      fetchHealth(client.cluster),
      client.cluster.plan().catch(() => undefined),
    ]);
    const scaling = plans?.find((plan) => plan.scaling !== undefined)?.scaling;
    const overloads = plans?.flatMap((plan) => plan.overloads ?? []);
    const checks = checksOf({ ...findings, verdict: health.verdict, storage: health.storage, scaling, overloads });
    if (plans === undefined) checks.push(notChecked("scaling", "the plan could not be read"));
    return { checks: [...checks, ...publicationChecks(await publications), ...(await backups)], health };
  } catch (error) {
    if (faultOf(error).detail?.ledgerLost === true)
      return unreachable(error, "Keep the nodes' folders, which hold the only copies, and run: foreshard recover");
    return unreachable(
      error,
      "NATS is reachable, but the routers are down or overloaded; check their CPU use and host.log",
    );
  } finally {
    await client.close();
  }
}

function unreachable(error: unknown, remedy: string): Examination {
  const found = error instanceof FaultError ? `${error.code}: ${error.message}` : String(error);
  return { checks: [{ name: "queries", state: "wrong", found, remedy }], health: null };
}

async function findingsOf({ cluster }: Client, { versions, measured }: Inspection): Promise<Omit<Findings, "verdict">> {
  const [{ nodes, partitions }, tables, fragments, incidents, moves, held] = await Promise.all([
    cluster.nodes(),
    cluster.tables(),
    cluster.fragments(),
    cluster.incidents(),
    cluster.moves(),
    cluster.transactions({ heldMs: thresholds.longLockMs }).catch(() => undefined),
  ]);
  const [first] = tables;
  const forecast =
    first === undefined ? undefined : await cluster.forecast({ table: first.name }).catch(() => undefined);
  return {
    nowMs: Date.now(),
    nodes,
    partitions,
    tables,
    fragments,
    incidents,
    moves,
    forecasters: first === undefined ? undefined : (forecast?.forecasters ?? []),
    versions,
    ownVersion: packageVersion(),
    measured,
    held: held?.rows,
  };
}

/** What the supervisors and routers report. This needs no leader, so it works even when the cluster serves nothing. */
interface Inspection {
  readonly checks: readonly Check[];
  readonly versions: readonly string[];
  readonly measured: Measurements | undefined;
}

async function inspectMachines(options: CommonOptions): Promise<Inspection> {
  const address = await addressOf(await addressFor(options));
  const opened = address.ok
    ? await openConnection({
        address: address.value,
        name: "foreshard-doctor",
        waitOnFirstConnect: false,
        retryTimeoutsMs: statusTimeoutMs,
      })
    : address;
  if (!opened.ok)
    return { checks: [notChecked("nats", "no server accepted a connection")], versions: [], measured: undefined };
  const connection = opened.value;
  const version = connection.nats.info?.version ?? "";
  const inbox = openInbox(connection);
  try {
    const [nats, { status, atMs }, routers] = await Promise.all([
      askCluster(inbox, "natsStatus", {}, statusTimeoutMs),
      askCluster(inbox, "machineStatus", {}, statusTimeoutMs).then((reply) => ({
        status: machineStatusSchema.safeParse(reply).data,
        atMs: Date.now(),
      })),
      discoverRouters(connection).catch(() => []),
    ]);
    const machines = status?.machines ?? [];
    return {
      checks: [
        ...machineChecks(
          status,
          atMs,
          routers.map(({ id }) => id),
        ),
        ...natsChecks(version, natsStatusSchema.safeParse(nats).data, machines),
      ],
      versions: [...routers, ...machines].map((one) => one.version),
      measured: status && measurementsOf(status),
    };
  } finally {
    inbox.close();
    await connection.close();
  }
}

const router = z.object({ id: z.string(), version: z.string() });

/** Uses NATS service discovery. */
async function discoverRouters({ nats }: Connection): Promise<z.output<typeof router>[]> {
  const routers: z.output<typeof router>[] = [];
  const answers = await nats.requestMany("$SRV.PING.foreshard", "", { maxWait: discoveryMs });
  for await (const answer of answers) routers.push(router.parse(answer.json()));
  return routers;
}
