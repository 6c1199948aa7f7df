// Implements `foreshard user add|remove|rotate|list` and `foreshard audit`.

import type { Command } from "commander";
import type { AddUserOptions } from "../../cluster/client/index.js";
import { listArgument } from "./arguments.js";
import { UsageError } from "./failure.js";
import { issueLogin, type OutOptions, withNewPassword } from "./logins.js";
import { commandOf } from "./operation-command.js";
import { write, writeJson, writeList } from "./output.js";
import { acting, type CommonOptions, positive, withClient, withCommon } from "./session.js";

interface AddOptions extends OutOptions {
  readonly role: string;
  readonly tables?: string;
  readonly read?: string;
  readonly maxConnections?: number;
  readonly maxSubscriptions?: number;
  readonly maxPayload?: number;
}

const roles = `
A reader reads, a writer reads and writes its tables, an operator may do everything, a follower gets the published
changes of its tables. See docs/operate/security.md.`;

export function addUserCommands(program: Command): void {
  const user = program.command("user").description("manage users and roles");
  withCommon(commandOf(user, "addUser").argument("<name>"))
    .requiredOption("--role <role>", "reader, writer, operator or follower")
    .option("--tables <names>", "tables of the role, comma-separated (default: all)")
    .option("--read <names>", "additional read-only tables for a writer")
    .option("--max-connections <count>", "maximum connections to all servers", positive("--max-connections"))
    .option("--max-subscriptions <count>", "maximum subscriptions per connection", positive("--max-subscriptions"))
    .option("--max-payload <bytes>", "maximum message size", positive("--max-payload"))
    .option("--out <file>", "write the credentials to this file, for --creds (default: print them)")
    .addHelpText("after", roles)
    .action(acting(add));
  withCommon(commandOf(user, "rotateUser").argument("<name>"))
    .option("--out <file>", "write the credentials to this file (default: print them)")
    .action(acting(rotate));
  withCommon(commandOf(user, "removeUser").argument("<name>")).action(acting(remove));
  withCommon(commandOf(user, "users")).action(acting(list));
  withCommon(commandOf(program, "audit"))
    .option("--limit <count>", "number of entries, newest first (default: 50)", positive("--limit"))
    .action(acting(audit));
}

async function add(name: string, options: AddOptions): Promise<void> {
  const request = requestOf(name, options);
  await issueLogin(options, name, ({ admin }) =>
    withNewPassword(name, (pass) => admin.addUser({ ...request, ...pass })),
  );
}

function requestOf(user: string, options: AddOptions): AddUserOptions {
  const role = (["reader", "writer", "operator", "follower"] as const).find((known) => known === options.role);
  if (role === undefined) throw new UsageError("--role must be reader, writer, operator or follower");
  const { maxConnections, maxSubscriptions, maxPayload } = options;
  return {
    user,
    role,
    ...(options.tables === undefined ? {} : { tables: listArgument(options.tables) }),
    ...(options.read === undefined ? {} : { reads: listArgument(options.read) }),
    limits: {
      ...(maxConnections === undefined ? {} : { maxConnections }),
      ...(maxSubscriptions === undefined ? {} : { maxSubscriptions }),
      ...(maxPayload === undefined ? {} : { maxPayloadBytes: maxPayload }),
    },
  };
}

async function rotate(name: string, options: OutOptions): Promise<void> {
  await issueLogin(options, name, ({ admin }) => withNewPassword(name, (pass) => admin.rotateUser(name, pass)));
}

async function remove(name: string, session: CommonOptions): Promise<void> {
  await withClient(session, (client) => client.admin.removeUser(name));
  await (session.json === true ? writeJson({ removed: name }) : write(`user ${name} is removed\n`));
}

async function list(options: CommonOptions): Promise<void> {
  const users = await withClient(options, (client) => client.cluster.users());
  const nothing = "no users were added; the client user of the printed address is an operator";
  await writeList(options, ["users", users], nothing, {
    USER: ({ user }) => user,
    ROLE: ({ role }) => role,
    TABLES: ({ role, tables }) => (role === "operator" ? "(all)" : tables.join(" ")),
    READS: ({ reads }) => reads.join(" "),
    SINCE: ({ sinceMs }) => new Date(sinceMs).toISOString(),
  });
}

async function audit({ limit, ...options }: CommonOptions & { readonly limit?: number }): Promise<void> {
  const { acts } = await withClient(options, (client) => client.cluster.audit(limit));
  await writeList(options, ["acts", acts], "the audit log is empty", {
    WHEN: ({ atMs }) => new Date(atMs).toISOString(),
    WHO: ({ user }) => (user === "" ? "(inside)" : user),
    REQUEST: ({ op, what }) => [op, ...Object.entries(what).map(fieldText)].join(" "),
    DECISION: ({ phase, decision }) => (phase === "asked" ? "" : decision),
  });
}

function fieldText([name, value]: readonly [string, unknown]): string {
  return `${name}=${typeof value === "string" ? value : JSON.stringify(value)}`;
}
