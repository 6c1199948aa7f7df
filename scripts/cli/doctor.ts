// Implements `foreshard doctor`, which runs health checks, suggests remedies and exits with 1 if it finds a problem.

import type { Command } from "commander";
import { addressOf } from "../../cluster/client/address.js";
import { type Client, connect, FaultError, type HealthReport } from "../../cluster/client/index.js";
import { backupChecks } from "../../cluster/monitoring/health/backups.js";
import { type Check, checksOf, type Findings } from "../../cluster/monitoring/health/checks.js";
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
import { acting, addressFor, type CommonOptions, pageOf, withCommon } from "./session.js";
import { visible } from "./terminal.js";

const discoveryMs = 300;
const statusTimeoutMs = 5_000;
const metricsTimeoutMs = 3_000;

export function addDoctorCommand(program: Command): void {
  withCommon(program.command("doctor"))
    .description("check the cluster and suggest fixes; exits with 1 if a check fails")
    .action(acting(doctor));
}

async function doctor(options: CommonOptions): Promise<void> {
  const nats = await inspectNats(options);
  const { checks: clusterChecks, health } = await examine(options, nats.routerVersions);
  const checks = [...clusterChecks, ...nats.checks];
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
async function examine(options: CommonOptions, versions: readonly string[]): Promise<Examination> {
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
    const [findings, health] = await Promise.all([findingsOf(client, options, versions), fetchHealth(client.cluster)]);
    const checks = checksOf({ ...findings, verdict: health.verdict, storage: health.storage });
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

async function findingsOf(
  { cluster }: Client,
  options: CommonOptions,
  versions: readonly string[],
): Promise<Omit<Findings, "verdict">> {
  const [{ nodes, partitions }, tables, fragments, incidents, moves, page, plans, held] = await Promise.all([
    cluster.nodes(),
    cluster.tables(),
    cluster.fragments(),
    cluster.incidents(),
    cluster.moves(),
    pageOf(options).then(fetchMetrics),
    cluster.plan().catch(() => []),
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
    metrics: page?.metrics,
    skewMs: page?.skewMs,
    held: held?.rows,
    scaling: plans.find(({ scaling }) => scaling !== undefined)?.scaling,
  };
}

interface NatsFindings {
  readonly checks: readonly Check[];
  readonly routerVersions: readonly string[];
}

/**
 * Checks the NATS servers. This needs no leader, so it works even when an exhausted account has stopped the cluster.
 */
async function inspectNats(options: CommonOptions): Promise<NatsFindings> {
  const address = await addressOf(await addressFor(options));
  const opened = address.ok
    ? await openConnection({ address: address.value, name: "foreshard-doctor", waitOnFirstConnect: false })
    : address;
  if (!opened.ok) return { checks: [notChecked("nats", "no server accepted a connection")], routerVersions: [] };
  const connection = opened.value;
  const version = connection.nats.info?.version;
  const inbox = openInbox(connection);
  try {
    const [status, versions] = await Promise.all([
      askCluster(inbox, "natsStatus", {}, statusTimeoutMs),
      routerVersions(connection).catch(() => []),
    ]);
    const checks = version === undefined ? [] : natsChecks(version, natsStatusSchema.safeParse(status).data);
    return { checks, routerVersions: versions };
  } finally {
    inbox.close();
    await connection.close();
  }
}

/** Returns the version of each router, as reported by NATS service discovery. */
async function routerVersions({ nats }: Connection): Promise<string[]> {
  const versions: string[] = [];
  const answers = await nats.requestMany("$SRV.PING.foreshard", "", { maxWait: discoveryMs });
  for await (const answer of answers) versions.push(String(answer.json<{ readonly version?: unknown }>().version));
  return versions;
}

interface PageFindings {
  readonly metrics: ReadonlyMap<string, number>;
  readonly skewMs: number | undefined;
}

async function fetchMetrics(url: string | undefined): Promise<PageFindings | undefined> {
  if (url === undefined) return undefined;
  const { origin, searchParams } = new URL(url);
  const token = searchParams.get("token");
  const headers: Record<string, string> = token === null ? {} : { authorization: `Bearer ${token}` };
  const answer = await fetch(`${origin}/metrics`, { headers, signal: AbortSignal.timeout(metricsTimeoutMs) }).catch(
    () => undefined,
  );
  if (answer?.ok !== true) return undefined;
  const serverTimeMs = Date.parse(answer.headers.get("date") ?? "");
  const metrics = new Map<string, number>();
  for (const line of (await answer.text()).split("\n")) {
    const at = line.lastIndexOf(" ");
    if (at > 0 && !line.startsWith("#")) metrics.set(line.slice(0, at), Number(line.slice(at + 1)));
  }
  return { metrics, skewMs: Number.isNaN(serverTimeMs) ? undefined : serverTimeMs - Date.now() };
}
