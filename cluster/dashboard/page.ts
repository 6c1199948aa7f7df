// Starts and stops the operator-facing components: monitor, metrics, broadcaster and HTTP server.
// - The server starts before the hosts and stops after them, so probes can distinguish starting, serving and stopping.
// - The cluster does not depend on the page; a failure of the page is only reported.

import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { faultIn } from "../../actors/router/faults.js";
import {
  bodyText,
  type OperationName,
  operationNames,
  operationOf,
  operations,
} from "../../src/api/protocol/operations.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { type ClusterMonitor, type MonitorPorts, openClusterMonitor } from "../monitoring/collector/monitor.js";
import { currentTarget } from "../monitoring/collector/node-target.js";
import { createMetrics } from "../monitoring/metrics/metrics.js";
import { writePrivate } from "../nats-server/credentials.js";
import { loadHash } from "../platform/hash.js";
import { packageVersion } from "../platform/version.js";
import { askCluster } from "../runtime/ask-cluster.js";
import { openConnection } from "../runtime/connection.js";
import { type Inbox, openInbox } from "../runtime/inbox.js";
import { defaultPage, isLoopback, type PageAddress, pageAddressOf, urlOf } from "./address.js";
import { createBroadcaster } from "./broadcaster.js";
import { createDetailTables } from "./detail-tables.js";
import { eventsRoute } from "./events.js";
import { fileRoutes } from "./files.js";
import { createGuard, type Guard } from "./guard.js";
import type { Answer } from "./server.js";
import { bodyOf, json, openServer, type PageServer, plain, type Route } from "./server.js";
import { detailOf } from "./topic-data.js";
import type { Order, Status } from "./topics.js";
import { createViewers } from "./viewers.js";

export interface DashboardOptions extends MonitorPorts {
  /** HOST:PORT or `off`. If undefined, the default address is used, or a free port if that is taken. */
  readonly page: string | undefined;
  readonly orders: boolean;
  readonly dataDir: string;
  readonly sampleIntervalMs: number;
  onNotice(notice: string): void;
}

export interface Page {
  /** URL for a browser, including the viewer token if one is required. */
  readonly url: string;
  /** Adds a message to the page's event log. */
  notice(text: string): void;
  /** Marks the cluster as serving queries. */
  ready(): void;
  close(): Promise<void>;
}

/** The value is undefined if the page is disabled. */
export async function openPage(options: DashboardOptions): Promise<Result<Page | undefined>> {
  const address = options.page === undefined ? ok(defaultPage) : pageAddressOf(options.page);
  if (!address.ok) return address;
  if (address.value === undefined) return ok(undefined);
  const tokens = await tokensFor(options, address.value);
  if (!tokens.ok) return tokens;
  const monitor = await openClusterMonitor(options);
  if (!monitor.ok) return monitor;
  const orders = await connectForActions(options);
  if (!orders.ok) {
    await monitor.value.close();
    return orders;
  }
  const opened = await open(options, address.value, monitor.value, orders.value, tokens.value);
  if (opened.ok) return opened;
  await orders.value.close();
  await monitor.value.close();
  return opened;
}

interface Tokens {
  readonly view: string | undefined;
  readonly operator: string | undefined;
}

async function tokensFor({ dataDir, orders }: DashboardOptions, { host }: PageAddress): Promise<Result<Tokens>> {
  const view = await viewerToken(dataDir, isLoopback(host), process.env.FORESHARD_PAGE_TOKEN);
  if (!view.ok) return view;
  const operator = orders ? await tokenIn(dataDir, "operator") : ok(undefined);
  if (!operator.ok) return operator;
  return ok({ view: view.value, operator: operator.value });
}

interface ActionPorts {
  readonly inbox: Inbox;
  close(): Promise<void>;
}

/** Actions use a separate connection, so that viewers cannot delay them. */
async function connectForActions({ keeper, boundary }: DashboardOptions): Promise<Result<ActionPorts>> {
  const connection = await openConnection({
    address: keeper,
    name: "foreshard-page-orders",
    waitOnFirstConnect: false,
    boundary,
  });
  if (!connection.ok) return connection;
  const inbox = openInbox(connection.value);
  return ok({
    inbox,
    async close() {
      inbox.close();
      await connection.value.close();
    },
  });
}

async function open(
  options: DashboardOptions,
  address: PageAddress,
  monitor: ClusterMonitor,
  orders: ActionPorts,
  { view, operator }: Tokens,
): Promise<Result<Page>> {
  let isReady = false;
  const viewers = createViewers();
  const status = (): Status => ({
    version: packageVersion(),
    trouble: troubleOf(monitor, isReady),
    sampleMs: options.sampleIntervalMs,
    orders: operator !== undefined,
  });
  const broadcaster = createBroadcaster({
    monitor,
    viewers,
    hash: await loadHash(),
    status,
    boundary: options.boundary,
  });
  const guard = createGuard({ loopbackOnly: isLoopback(address.host), viewToken: view, operatorToken: operator });
  const look = createDetailTables(monitor);
  const counts = { refused: () => 0 };
  const metrics = createMetrics(monitor, () => ({ viewers: viewers.count(), refused: counts.refused() }));
  const routes = new Map<string, Route>([
    ...fileRoutes(broadcaster.everything),
    ["/events", eventsRoute(viewers, broadcaster)],
    ["/look", { method: "GET", handle: ({ query }) => look(query) }],
    ["/fragment", { method: "GET", handle: ({ query }) => fragment(monitor, query) }],
    ["/orders", { method: "POST", handle: ({ request }) => order(request, guard, orders.inbox, monitor) }],
    [
      "/metrics",
      {
        method: "GET",
        handle: async () => ({ status: 200, type: metrics.contentType, body: await metrics.text() }),
      },
    ],
    ["/scaling", { method: "GET", handle: () => scaling(monitor) }],
    ["/healthz", { method: "GET", open: true, handle: () => health(monitor, options) }],
    ["/readyz", { method: "GET", open: true, handle: () => readiness(monitor, isReady) }],
  ]);
  const server = await listen(options, address, guard, routes);
  if (!server.ok) return server;
  counts.refused = () => server.value.refused();
  const url = urlOf({ host: shownHost(address.host), port: server.value.port });
  return ok({
    url: view === undefined ? url : `${url}/?token=${view}`,
    notice: (text) => monitor.eventLog.note("notice", text),
    ready() {
      isReady = true;
    },
    async close() {
      broadcaster.close();
      viewers.close();
      await server.value.close();
      await orders.close();
      await monitor.close();
    },
  });
}

function shownHost(host: string): string {
  return host === "0.0.0.0" ? "127.0.0.1" : host === "::" ? "::1" : host;
}

/** Falls back to a free port only if no address was configured. */
async function listen(
  { page, onNotice }: DashboardOptions,
  address: PageAddress,
  guard: Guard,
  routes: ReadonlyMap<string, Route>,
): Promise<Result<PageServer>> {
  const first = await openServer(address, guard, routes);
  if (first.ok || page !== undefined || first.fault.detail?.taken !== true) return first;
  onNotice(`port ${address.port} is taken; the dashboard uses a free port instead`);
  return openServer({ ...address, port: 0 }, guard, routes);
}

function troubleOf(monitor: ClusterMonitor, isReady: boolean): string {
  if (!monitor.isConnected()) return "the connection to NATS is down";
  if (!isReady) return "the cluster is starting";
  const partitions = monitor.poller.partitions();
  if (partitions === undefined) return "no router answers";
  if (partitions.some(({ term }) => term === 0)) return "no leader is elected";
  const down = monitor.poller.nodes().filter(({ state }) => state !== "up");
  return down.length === 0 ? "" : `down: ${down.map(({ id }) => id).join(", ")}`;
}

/** The liveness probe. It fails when restarting the process could help. */
function health(monitor: ClusterMonitor, ports: MonitorPorts) {
  const givenUp = ports.hosts().flatMap(({ id, isGivenUp }) => (isGivenUp === true ? [id] : []));
  if (givenUp.length > 0) return plain(503, `no longer restarted: ${givenUp.join(", ")}`);
  return monitor.isConnected() ? plain(200, "ok") : plain(503, "the connection to NATS is down");
}

/** Polls the cluster as a client would, to check that it serves queries. A node that is down does not fail this. */
async function readiness(monitor: ClusterMonitor, isReady: boolean) {
  await monitor.refresh();
  const trouble = troubleOf(monitor, isReady);
  return trouble === "" || trouble.startsWith("down:")
    ? plain(200, trouble === "" ? "ok" : `ok; ${trouble}`)
    : plain(503, trouble);
}

/** Endpoint for autoscalers. On an error they keep their current node count. */
async function scaling(monitor: ClusterMonitor) {
  await monitor.refresh();
  const figures = currentTarget(monitor);
  return figures === undefined
    ? plain(503, "no target node count: autoscaling is off, or no leader is available")
    : json(figures);
}

function fragment(monitor: ClusterMonitor, query: URLSearchParams) {
  const id = Number(query.get("id") ?? "");
  if (!Number.isSafeInteger(id) || id < 0 || !query.has("id"))
    return plain(400, "specify a fragment id: /fragment?id=16");
  const detail = detailOf(monitor, id);
  return detail === undefined ? plain(404, `there is no fragment ${id}`) : json(detail);
}

async function order(request: Parameters<typeof bodyOf>[0], guard: Guard, inbox: Inbox, monitor: ClusterMonitor) {
  const refusal = guard.actionRejection(request);
  if (refusal !== undefined) return plain(refusal.status, refusal.words);
  if (!(request.headers["content-type"] ?? "").startsWith("application/json")) return plain(415, "send JSON");
  const given = decodeAction(await bodyOf(request));
  if (given === undefined) return plain(400, actionUsage);
  monitor.eventLog.note("notice", `dashboard action: ${JSON.stringify(given)}`);
  return carryOut(inbox, given);
}

// Decodes the page's administrative actions (moves, drains and their cancellation) and sends them as ordinary client
// requests.

const deadlineMs = 10_000;
const offered = operationNames.filter((op) => operationOf(op).onPage === true);

type KnownOrder = Order & { readonly order: OperationName };

function decodeAction(body: unknown): KnownOrder | undefined {
  const { order, ...fields } = fieldsOf(body);
  const op = offered.find((name) => name === order);
  if (op === undefined || !z.strictObject(operations[op].body.shape).safeParse(fields).success) return undefined;
  return { order: op, ...fields };
}

const actionUsage = `invalid action; send {"order"} with ${offered.map((op) => `"${op}" and ${bodyText(operations[op])}`).join(", or ")}`;

async function carryOut(inbox: Inbox, { order, ...fields }: KnownOrder): Promise<Answer> {
  const why = order === "move" ? { why: "requested on the dashboard" } : {};
  const answer = await askCluster(inbox, order, { ...fields, ...why, deadlineMs }, deadlineMs + 1_000);
  if (answer === undefined) return plain(503, "no router replied; check the Events tab before retrying");
  const fault = faultIn(answer);
  return fault === undefined ? json(answer) : plain(409, `${fault.code}: ${fault.message}`);
}

// Generates and persists the viewer token (required beyond loopback) and the operator token (required for actions).

const tokenFiles = { viewers: "viewers.json", operator: "operator.json" } as const;

const content = z.object({ token: z.string().min(16) });

/** A token that is `given` applies on every address, so that several machines can share it. */
export async function viewerToken(
  dataDir: string,
  isLoopback: boolean,
  given: string | undefined,
): Promise<Result<string | undefined>> {
  if (given === undefined) return isLoopback ? ok(undefined) : tokenIn(dataDir, "viewers");
  const token = given.trim();
  return /^[\w.~-]{16,256}$/.test(token)
    ? ok(token)
    : fail("CONFIG", "FORESHARD_PAGE_TOKEN must be 16 to 256 letters, digits or _.~-; try: openssl rand -hex 24");
}

async function tokenIn(dataDir: string, whose: keyof typeof tokenFiles): Promise<Result<string>> {
  const path = join(dataDir, tokenFiles[whose]);
  try {
    const text = await readFile(path, "utf8").catch(() => undefined);
    if (text !== undefined) {
      const held = content.safeParse(valueOfJson(text));
      return held.success
        ? ok(held.data.token)
        : fail("DATA_DIR", `${path} is damaged: remove it to generate a new token`);
    }
    const token = randomBytes(24).toString("base64url");
    await writePrivate(path, `${JSON.stringify({ token })}\n`);
    return ok(token);
  } catch (error) {
    return fail("DATA_DIR", `${path} cannot be written: ${error instanceof Error ? error.message : String(error)}`);
  }
}
