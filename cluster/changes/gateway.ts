// Checks readers' JetStream API calls that subject permissions cannot judge, and forwards them.
//
// - The server never sees a reader's own request body, only one rebuilt from checked fields.
// - A consumer belongs to the user who created it. Only that user, operators and `client` may change or delete it.
// - Followers see only their own tables in lists of streams.
// Pulls and acknowledgements go straight to the server.

import type { ConsumerInfo, Msg } from "nats";
import { changeStreamOf } from "../../src/api/protocol/change-subjects.js";
import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { userOfSession } from "../../src/base/names/users.js";
import type { UserInfo } from "../client/index.js";
import { gatewayPrefix } from "../nats-server/roles.js";
import { decodeConsumerConfig } from "./consumer-config.js";
import { type ChangesAccount, isApiError } from "./jetstream.js";

export interface GatewayPorts extends ChangesAccount {
  users(): Promise<readonly UserInfo[]>;
}

interface Call {
  /** The subject after `$JS.API.`. */
  readonly api: string;
  readonly user: string;
  readonly body: Fields;
}

const ownerLabel = "foreshard.owner";
const timeoutMs = 5000;
const maxCallsPerUser = 1024;
const maxRequestBytes = 128 * 1024;
const streamsPerPage = 64;

/** Serves until the connection closes. */
export function openGateway(ports: GatewayPorts): void {
  const inFlight = new Map<string, number>();

  async function answer(message: Msg): Promise<object> {
    const stamp = fieldsOf(valueOfJson(message.headers?.get("Nats-Request-Info") ?? ""));
    const user = userOfSession(String(stamp.user ?? ""));
    const count = inFlight.get(user) ?? 0;
    if (count >= maxCallsPerUser) return apiError(503, "too many concurrent requests; try again");
    if (message.data.length > maxRequestBytes) return apiError(400, `the request exceeds ${maxRequestBytes} bytes`);
    inFlight.set(user, count + 1);
    try {
      const body = fieldsOf(valueOfJson(message.string()));
      return await handle(ports, { api: message.subject.slice(gatewayPrefix.length), user, body });
    } finally {
      inFlight.set(user, (inFlight.get(user) ?? 1) - 1);
    }
  }

  ports.connection.subscribe(
    `${gatewayPrefix}>`,
    (message) =>
      void answer(message)
        .catch((error: unknown) => apiError(503, `${String(error)}; try again`))
        .then((body) => message.respond(JSON.stringify(body)))
        // The connection has closed; the caller will time out.
        .catch(() => undefined),
    "gateway",
  );
}

async function handle(ports: GatewayPorts, call: Call): Promise<object> {
  const [kind, verb, stream = "", name] = call.api.replace(/^CONSUMER\.DURABLE\./, "CONSUMER.").split(".");
  if (kind === "STREAM") return listStreams(ports, call, verb === "NAMES");
  if (verb === "CREATE") return createConsumer(ports, call, stream, name);
  const owner = (await findConsumer(ports, stream, name))?.config.metadata?.[ownerLabel];
  if (!(await mayChange(ports, call.user, owner))) return notOwner;
  const { pause_until } = call.body;
  return forward(ports, call.api, verb === "PAUSE" && typeof pause_until === "string" ? { pause_until } : undefined);
}

async function createConsumer(
  ports: GatewayPorts,
  { api, user, body }: Call,
  stream: string,
  name: string | undefined,
): Promise<object> {
  const decoded = decodeConsumerConfig(body.config);
  if (!decoded.ok) return apiError(400, decoded.fault.message);
  const config = decoded.value;
  const names = new Set([name, config.name, config.durable_name].filter(Boolean));
  const [consumer] = names;
  if (names.size > 1 || (consumer !== undefined && !/^[^\s.*>/\\]{1,255}$/.test(consumer)))
    return apiError(400, "give the consumer one name of at most 255 characters, without spaces or any of . * > / \\");
  const existing = await findConsumer(ports, stream, consumer);
  const owner = existing === undefined ? user : existing.config.metadata?.[ownerLabel];
  const isAllowed = await mayChange(ports, user, owner);
  if (body.action === "update" && !isAllowed) return notOwner;
  // "create" never changes a consumer, but succeeds if an identical one exists, so users can still share one.
  const mayUpdate = existing !== undefined && isAllowed && body.action !== "create";
  return forward(ports, api, {
    stream_name: stream,
    action: body.action === "update" || mayUpdate ? "update" : "create",
    config: { ...config, metadata: { ...config.metadata, [ownerLabel]: owner } },
  });
}

async function listStreams(ports: GatewayPorts, { user, body }: Call, namesOnly: boolean): Promise<object> {
  const info = await findUser(ports, user);
  const tables = info?.role === "follower" ? [...info.tables, ...info.reads] : ["*"];
  const visible: unknown[] = [];
  for await (const stream of ports.manager.streams.list(typeof body.subject === "string" ? body.subject : "")) {
    const { name } = stream.config;
    if (tables.some((table) => table === "*" || changeStreamOf(table) === name))
      visible.push(namesOnly ? name : stream);
  }
  const offset = typeof body.offset === "number" ? Math.max(0, body.offset) : 0;
  const type = `io.nats.jetstream.api.v1.stream_${namesOnly ? "names" : "list"}_response`;
  return {
    type,
    total: visible.length,
    offset,
    limit: streamsPerPage,
    streams: visible.slice(offset, offset + streamsPerPage),
  };
}

/** Turns consumers with priority groups, which 0.2 allowed, into plain ones. They keep their positions. */
export async function removePriorityGroups(account: ChangesAccount, stream: string): Promise<void> {
  for await (const { name, config } of account.manager.consumers.list(stream)) {
    const plain = Object.entries(config).filter(([field]) => !field.startsWith("priority_"));
    if (plain.length === Object.keys(config).length) continue;
    const request = { stream_name: stream, action: "update", config: Object.fromEntries(plain) };
    const { error } = await forward(account, `CONSUMER.CREATE.${stream}.${name}`, request);
    if (error !== undefined)
      throw new Error(`delete consumer ${name} of ${stream}: its priority groups cannot be removed`);
  }
}

/** Consumers created under 0.2 have no owner. */
async function mayChange(ports: GatewayPorts, user: string, owner: string | undefined): Promise<boolean> {
  return (
    owner === undefined || owner === user || user === "client" || (await findUser(ports, user))?.role === "operator"
  );
}

async function findUser(ports: GatewayPorts, name: string): Promise<UserInfo | undefined> {
  return (await ports.users()).find(({ user }) => user === name);
}

async function findConsumer(
  { manager }: ChangesAccount,
  stream: string,
  name: string | undefined,
): Promise<ConsumerInfo | undefined> {
  try {
    return name === undefined ? undefined : await manager.consumers.info(stream, name);
  } catch (error) {
    if (isApiError(error, "consumerNotFound") || isApiError(error, "streamNotFound")) return undefined;
    throw error;
  }
}

async function forward({ connection }: ChangesAccount, api: string, body: object | undefined): Promise<Fields> {
  const payload = body === undefined ? "" : JSON.stringify(body);
  return (await connection.nats.request(`$JS.API.${api}`, payload, { timeout: timeoutMs })).json<Fields>();
}

/** Builds an error reply in JetStream's format, with its code for "temporarily unavailable" or "bad request". */
function apiError(code: 400 | 403 | 503, description: string): object {
  return { error: { code, err_code: code === 503 ? 10008 : 10003, description } };
}

const notOwner = apiError(403, "this consumer belongs to another user; choose another name, or ask an operator");
