// The composition root: starts the data folder, NATS, streams and hosts, and shuts them down again.
// - A failed start reports its cause and leaves nothing running or locked.
// - `stop` shuts down gracefully in bounded time.
// - When the cluster grows, everything but the data folder and the NATS servers is closed and brought up again.
// - The ready file exists exactly while queries are served. It and the connection file are written atomically.

import { randomBytes } from "node:crypto";
import { mkdir } from "node:fs/promises";
import { setTimeout as pause } from "node:timers/promises";
import { faultIn } from "../../actors/router/faults.js";
import type { HostDied } from "../../src/api/protocol/control.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { pack } from "../../src/base/kernel/msgpack.js";
import { subjects } from "../../src/base/names/subjects.js";
import { type CalendarDays, daysOf } from "../../src/prediction/calendar/days.js";
import { createPublications } from "../changes/publications.js";
import { openPage } from "../dashboard/page.js";
import { openLogins } from "../logins/logins.js";
import type { EngineAccess } from "../nats-server/access.js";
import { type BalancingPorts, NatsBalancing } from "../nats-server/balancing.js";
import { transferMetadataLeader } from "../nats-server/leadership.js";
import { createBoundary } from "../platform/boundary.js";
import { clusterRange, readCalendarFile } from "../platform/calendar-file.js";
import { programFile } from "../platform/entry-file.js";
import type { Log } from "../platform/log.js";
import { nodeVersionError, packageVersion } from "../platform/version.js";
import { askCluster } from "../runtime/ask-cluster.js";
import { checksumLine } from "../runtime/checksum.js";
import { type Connection, openConnection } from "../runtime/connection.js";
import type { Inbox } from "../runtime/inbox.js";
import { openInbox } from "../runtime/inbox.js";
import { checkExporter } from "../runtime/tracing/exporter.js";
import { supervisorHandlers } from "./api/handlers.js";
import { openMachines } from "./api/machines.js";
import { openSupervisorService } from "./api/service.js";
import { checkNamesFree, recordOwner } from "./cluster-identity.js";
import { connectionFiles } from "./connection-files.js";
import { type EarlyHosts, earlyHosts } from "./early-hosts.js";
import { Growth } from "./growth/growth.js";
import { awaitStreams } from "./growth/joining.js";
import type { StartOptions } from "./options.js";
import { type HostRecord, hostRecord, markPastHostsDead } from "./past-hosts.js";
import { firstHosts, folderOf, plansOf } from "./plans.js";
import { prepareStreams } from "./prepare-streams.js";
import { type HostPlan, type HostRole, type HostStatus, Supervisor } from "./processes/supervisor.js";
import { waitUntilReady } from "./readiness.js";
import { Resizing } from "./resizing.js";
import { memoryErrorOf, openHostOf } from "./resource-plan.js";
import type { RunningCluster } from "./running.js";
import { heldNodes, openScaling } from "./scaling.js";
import { type ClusterWatcher, openServers } from "./servers.js";
import { openSite, type Site } from "./site.js";
import { supervisorTuning } from "./tuning.js";
import { checkEarlierReleases, openVersionGuard } from "./version-guard.js";

export type { ClusterWatcher };

const hostModule = programFile("cluster/host/host.js").href;

/** Clean-up functions of the resources opened so far; run in reverse order. */
type Closers = (() => Promise<unknown>)[];

export async function startCluster(
  options: StartOptions,
  watcher: ClusterWatcher = {},
): Promise<Result<RunningCluster>> {
  const problem = nodeVersionError() ?? memoryErrorOf(options, options.natsServers ?? 1);
  if (problem !== undefined) return fail("CONFIG", problem);
  const exportable = options.traces === undefined ? ok(undefined) : await checkExporter();
  if (!exportable.ok) return exportable;
  const calendar = await readStartCalendar(options, (text) => watcher.onNotice?.(text));
  if (!calendar.ok) return calendar;
  const opened = await openSite(options).catch(startFailure);
  if (!opened.ok) return opened;
  const site = opened.value;
  const closers: Closers = [];
  let stopping: Promise<void> | undefined;
  function stop(): Promise<void> {
    stopping ??= growth
      .close()
      .then(() => closeAll(closers))
      .then(() => site.close());
    return stopping;
  }
  const isCancelled = (): boolean => stopping !== undefined || watcher.isCancelled?.() === true;
  const growth: Growth = new Growth(site, watcher, {
    suspend: () => closeAll(closers),
    async resume() {
      const { onProgress: _, ...quiet } = watcher;
      const again = await bringUp(site, growth, undefined, { ...quiet, isCancelled }, closers).catch(startFailure);
      if (again.ok) Object.assign(cluster, again.value);
      return again;
    },
    startMs: () => cluster.startedInMs,
  });
  const started = await bringUp(site, growth, calendar.value, watcher, closers).catch(startFailure);
  if (!started.ok) return stop().then(() => started);
  const cluster: RunningCluster = { ...started.value, stop };
  growth.start();
  return ok(cluster);
}

function startFailure(error: unknown): Result<never> {
  return fail("INTERNAL", `startup failed: ${error instanceof Error ? error.message : String(error)}`);
}

async function closeAll(closers: Closers): Promise<void> {
  for (const close of closers.splice(0).reverse()) await close();
}

async function bringUp(
  site: Site,
  growth: Growth,
  calendar: Parameters<typeof storeCalendar>[1] | undefined,
  watcher: ClusterWatcher,
  closers: Closers,
): Promise<Result<Omit<RunningCluster, "stop">>> {
  const begunMs = performance.now();
  const { options, dataDir, log } = site;
  // Restarts change pids, so the connection files must be rewritten.
  let refresh = async (): Promise<void> => undefined;
  let notifyPage = (_notice: string): void => undefined;
  const watch: ClusterWatcher = {
    ...watcher,
    onNotice(notice) {
      watcher.onNotice?.(notice);
      notifyPage(notice);
      void refresh();
    },
  };
  site.notice = (text) => watch.onNotice?.(text);
  const { path, facts } = dataDir;
  // An existing folder may have more servers than the options say.
  const shortage = memoryErrorOf(options, facts.natsServers);
  if (shortage !== undefined) return fail("CONFIG", shortage);
  const boundary = createBoundary(log);

  watcher.onProgress?.(options.nats === undefined ? "starting nats-server" : "joining the NATS cluster");
  const early = earlyHosts(firstHosts(options, facts), hostModule, openHostOf(options));
  closers.push(() => early.close());
  const serverWatch = { ...watcher, onNotice: (text: string) => site.notice(text) };
  const access = site.access ? ok(site.access) : await openServers(options, dataDir, log, serverWatch, early.begin);
  if (!access.ok) return access;
  site.access = access.value;
  early.begin();
  const connection = await openConnection({
    address: access.value.inner.keeper,
    name: "foreshard-supervisor",
    waitOnFirstConnect: false,
    boundary,
  });
  if (!connection.ok) return connection;
  closers.push(() => connection.value.close());
  // Report disconnects only for external NATS servers; the exit of a managed server is already reported.
  const stopReporting = options.nats === undefined ? undefined : reportConnection(connection.value, watch);
  closers.push(async () => stopReporting?.());

  watcher.onProgress?.("preparing the streams");
  const notice = (text: string): void => watch.onNotice?.(text);
  const inbox = openInbox(connection.value);
  closers.push(async () => inbox.close());
  // Clients reconnect as soon as the servers are up, so answer their logins before anything slow.
  const logins = await openLogins({ access: access.value, connection: connection.value, inbox, path, options, log });
  if (!logins.ok) return logins;
  closers.push(async () => logins.value?.close());
  const arrived = await awaitStreams(dataDir, access.value, watch);
  if (!arrived.ok) return arrived;
  const alone = await checkEarlierReleases(access.value.inner.control, dataDir, watch);
  if (!alone.ok) return alone;
  const copies = await prepareStreams({ inbox, access: access.value, dataDir, options, notice });
  if (!copies.ok) return copies;
  const guard = await openVersionGuard(inbox, dataDir, log);
  if (!guard.ok) return guard;
  closers.push(() => guard.value.close());
  const adopted = await logins.value?.start(guard.value.version);
  if (adopted?.ok === false) return adopted;
  guard.value.start();

  watcher.onProgress?.("starting the hosts");
  const ground = {
    dataDir,
    inner: access.value.inner,
    copies: copies.value.wanted,
    version: packageVersion(),
    clusterVersion: guard.value.version,
  };
  const plans = [...plansOf(options, ground), ...(await heldNodes(options, ground))];
  for (const { role, id } of plans) await mkdir(folderOf(path, role, id), { recursive: true, mode: 0o700 });
  const past = await markPastHostsDead(path);
  const nodes = plans.filter(({ role }) => role === "node").map(({ id }) => id);
  const free =
    (options.nats ?? options.machine) === undefined
      ? ok(undefined)
      : await checkNamesFree(access.value.inner.router, nodes);
  if (!free.ok) return free;
  const record = hostRecord(path);
  closers.push(() => record.settled());
  const supervisor = supervisorOf(plans, options, early, connection.value, log, watch, record);
  const page = await openPage({
    page: options.page,
    orders: options.pageActions,
    dataDir: path,
    sampleIntervalMs: options.sampleInterval,
    boundary,
    keeper: access.value.inner.keeper,
    stats: (limitMs) => supervisor.stats(limitMs),
    hosts: () => supervisor.hosts(),
    onNotice: (notice) => watcher.onNotice?.(notice),
  });
  // A failure of the page is fatal only if its address was configured explicitly.
  if (!page.ok && options.page !== undefined) return page;
  if (!page.ok) watcher.onNotice?.(`the dashboard could not be started: ${page.fault.message}`);
  const shown = page.ok ? page.value : undefined;
  closers.push(async () => shown?.close());
  notifyPage = (notice) => shown?.notice(notice);
  closers.push(() => supervisor.stop());
  const publications = createPublications({ access: access.value, creds: options.creds, boundary, log });
  closers.push(() => publications.close());
  const balancing = natsBalancingOf({
    options,
    access: access.value,
    connection: connection.value,
    supervisor,
    log,
    notice,
  });
  const machines = openMachines({
    machine: options.machine,
    dataDir: path,
    access: access.value,
    connection: connection.value,
    inbox,
    supervisor,
    natsVersions: () => balancing.versions(),
    log,
    notice,
  });
  closers.push(async () => machines.close());
  const scalingPorts = { options, ground, supervisor, inbox, log, notice };
  const resizing = new Resizing(site, scalingPorts);
  closers.push(() => resizing.close());
  const supervisorService = openSupervisorService(
    connection.value,
    supervisorHandlers({
      access: access.value,
      logins: logins.value,
      inbox,
      publications,
      natsLoad: () => balancing.load,
      machines,
      growth: growth.handlers,
      resizing,
    }),
    log,
  );
  closers.push(async () => supervisorService.close());
  const hosts = await supervisor.start();
  if (!hosts.ok) return hosts;
  for (const { id, role, incarnation } of past) if (holdsLease(role)) announceDeath(connection.value, id, incarnation);

  watcher.onProgress?.("waiting until queries are served");
  const served = await checkServed(access.value, supervisor, facts.controlPartitions, watcher);
  if (!served.ok) return served;
  if (options.machine === undefined && served.value.length === 0) await recordOwner(inbox, dataDir);
  await guard.value.settle(notice);
  supervisor.startLate();
  const cluster = clusterOf(access.value, supervisor, path, {
    startedInMs: Math.round(performance.now() - begunMs),
    machine: options.machine,
    closedTables: served.value,
    pageUrl: shown?.url,
    streamCopies: copies.value.actual,
  });
  shown?.ready();
  void publications.resume().catch((error: unknown) => log("warn", "changesNotPublished", { why: String(error) }));
  closers.push(async () => balancing.close());
  balancing.start();
  closers.push(await openScaling(scalingPorts));
  resizing.start();
  if (calendar !== undefined) await storeCalendar(inbox, calendar, notice);
  const files = connectionFiles(options, access.value, cluster);
  closers.push(() => files.remove());
  await files.write();
  // A full disk must not stop a running cluster.
  refresh = () =>
    files.write().catch((error: unknown) => {
      log("warn", "connectionFilesStale", { why: error instanceof Error ? error.message : String(error) });
    });
  log("info", "clusterReady", { startedInMs: cluster.startedInMs, closedTables: cluster.closedTables });
  return ok(cluster);
}

function reportConnection(connection: Connection, watcher: ClusterWatcher): () => void {
  let isRefused = false;
  const stops = [
    connection.onChange((up) => {
      isRefused = false;
      watcher.onNotice?.(
        up ? "reconnected to the NATS servers" : "the connection to the NATS servers is lost; trying again",
      );
    }),
    connection.onError((what) => {
      if (connection.isUp() || isRefused) return;
      isRefused = true;
      watcher.onNotice?.(`the NATS servers refuse the connection (${what}); trying again`);
    }),
  ];
  return () => {
    for (const stop of stops) stop();
  };
}

function supervisorOf(
  plans: readonly HostPlan[],
  options: StartOptions,
  early: EarlyHosts,
  connection: Connection,
  log: Log,
  watcher: ClusterWatcher,
  record: HostRecord,
): Supervisor {
  const supervisor: Supervisor = new Supervisor(plans, {
    moduleUrl: hostModule,
    openHost: early.open,
    restart: options.restart,
    log(level, event, fields) {
      log(level, event, fields);
      if (event === "hostRestarted") watcher.onNotice?.(`${fields?.host} has restarted`);
      if (event === "hostRestartFailed") watcher.onNotice?.(`${fields?.host} failed to start: ${fields?.why}`);
    },
    drawIncarnation: () => randomBytes(8).toString("hex"),
    began: () => record.note(supervisor.hosts()),
    died(plan, incarnation) {
      watcher.onNotice?.(`${plan.id} died`);
      if (holdsLease(plan.role)) announceDeath(connection, plan.id, incarnation);
    },
    gaveUp(plan, why) {
      log("error", "hostGivenUp", { host: plan.id, why });
      watcher.onNotice?.(why);
    },
  });
  return supervisor;
}

/** Whether failover may have to wait for the lease of a host in this role. */
function holdsLease(role: HostRole): boolean {
  return role === "node" || role === "control";
}

async function checkServed(
  access: EngineAccess,
  supervisor: Supervisor,
  partitions: number,
  watcher: ClusterWatcher,
): Promise<Result<readonly string[]>> {
  const client = await openConnection({ address: access.client, name: "foreshard-start", waitOnFirstConnect: false });
  if (!client.ok) return client;
  const inbox = openInbox(client.value);
  try {
    const nodes = () => new Map(linesOf(supervisor, "node").map(({ id, incarnation }) => [id, incarnation]));
    const isCancelled = (): boolean => watcher.isCancelled?.() ?? false;
    const notice = (text: string): void => watcher.onNotice?.(text);
    return await waitUntilReady(inbox, { partitions, nodes, isCancelled, notice }, supervisorTuning.ready);
  } finally {
    inbox.close();
    await client.value.close();
  }
}

function linesOf(supervisor: Supervisor, role: HostRole): readonly HostStatus[] {
  return supervisor.hosts().filter((line) => line.role === role);
}

function clusterOf(
  access: EngineAccess,
  supervisor: Supervisor,
  dataDir: string,
  start: Pick<RunningCluster, "startedInMs" | "machine" | "closedTables" | "pageUrl" | "streamCopies">,
): Omit<RunningCluster, "stop"> {
  const lines = (role: HostRole) => linesOf(supervisor, role).map(({ id, pid }) => ({ id, pid }));
  return {
    ...start,
    natsUrl: access.natsUrl,
    dataDir,
    nodes: () => lines("node"),
    routers: () => lines("router"),
    control: () => lines("control"),
    forecasters: () => lines("forecaster"),
    natsServers: () => access.servers().map(({ pid, port }) => ({ pid, port })),
    kill: (id) => supervisor.kill(id),
    leave: (id) => supervisor.leave(id),
    restart: (id) => supervisor.restart(id),
    restartServer: (index) => access.restartServer(index),
  };
}

// Notifies the leaders that a host's process or thread has exited, so that they need not wait for its lease to expire.
// The message is repeated in case an election is in progress; leaders ignore duplicates.

const afterMs = [0, 100, 250, 500, 1_000, 1_500, 3_000] as const;

function announceDeath(connection: Connection, node: string, incarnation: string): void {
  const news: HostDied = { kind: "hostDied", node, incarnation };
  for (const pauseMs of afterMs) setTimeout(() => say(connection, news), pauseMs).unref();
}

function say(connection: Connection, news: HostDied): void {
  // A message published while disconnected would be silently dropped or arrive too late.
  if (!connection.isUp()) return;
  const body = pack(news);
  connection.publish(subjects.hostDied, body, "", checksumLine(body));
}

// Configures the balancing of the NATS servers from the start options.

interface Ports extends Pick<BalancingPorts, "connection" | "log" | "notice"> {
  readonly options: StartOptions;
  readonly access: EngineAccess;
  readonly supervisor: Supervisor;
}

function natsBalancingOf({ options, access, supervisor, ...ports }: Ports): NatsBalancing {
  const { keeper } = access.inner;
  const hasSystemUser = options.machine !== undefined && keeper.pass !== undefined;
  return new NatsBalancing({
    ...ports,
    transferMetadataLeader: hasSystemUser ? () => transferMetadataLeader(keeper) : undefined,
    addresses: access.source === "external" || options.machine !== undefined ? keeper.servers : undefined,
    mode: options.natsBalancing,
    sampleIntervalMs: options.sampleInterval,
    isLocal: (host) => supervisor.hosts().some(({ id }) => id === host),
  });
}

// Applies the start option `calendar`. The file is read before anything starts, and is stored once a leader runs.

/** A cluster that was just upgraded needs a moment to raise its version. */
const maxAttempts = 10;
const pauseMs = 300;

async function readStartCalendar(
  { calendar, timeZone }: StartOptions,
  notice: (text: string) => void,
): Promise<Result<CalendarDays | undefined>> {
  if (calendar === undefined) return ok(undefined);
  const read = await readCalendarFile(calendar, timeZone, clusterRange(Date.now()), notice);
  return read.ok ? ok(daysOf(read.value)) : read;
}

async function storeCalendar(inbox: Inbox, days: CalendarDays, notice: (text: string) => void): Promise<void> {
  let why = "no leader answered";
  for (let tries = 0; tries < maxAttempts; tries++) {
    const answer = await askCluster(inbox, "setCalendar", days);
    if (answer !== undefined && faultIn(answer) === undefined) return;
    why = faultIn(answer)?.message ?? why;
    await pause(pauseMs);
  }
  notice(`the calendar was not set (${why}); set it with: foreshard calendar set FILE`);
}
