// Implements `foreshard tenant grant|revoke`.

import { type Command, Option } from "commander";
import { listArgument } from "./arguments.js";
import { UsageError } from "./failure.js";
import { issueLogin, type OutOptions } from "./logins.js";
import { commandOf } from "./operation-command.js";
import { write, writeJson } from "./output.js";
import { acting, type CommonOptions, milliseconds, withClient, withCommon } from "./session.js";

interface GrantOptions extends OutOptions {
  readonly role: "reader" | "writer";
  readonly tables?: string;
  readonly ttl?: number;
}

export function addTenantCredentialCommands(tenant: Command): void {
  withCommon(commandOf(tenant, "addTenantCredential").argument("<name>"))
    .addOption(new Option("--role <role>", "what the login may do").choices(["reader", "writer"]).default("writer"))
    .option("--tables <names>", "tables, comma-separated (default: all that have a tenant key)")
    .option("--ttl <duration>", "lifetime, at most 366d (default: 30d)", milliseconds("--ttl"))
    .option("--out <file>", "write the credentials to this file, for --creds (default: print them)")
    .action(acting(grant));
  withCommon(commandOf(tenant, "revokeTenantCredentials").argument("<name>"))
    .option("--id <id>", "revoke only this credential (default: all of the tenant)")
    .action(acting(revoke));
}

async function grant(tenant: string, options: GrantOptions): Promise<void> {
  const { role, tables, ttl } = options;
  const limited = {
    ...(tables === undefined ? {} : { tables: listArgument(tables) }),
    ...(ttl === undefined ? {} : { ttlMs: ttl }),
  };
  const login = await issueLogin(options, "the tenant", ({ admin }) =>
    admin.addTenantCredential({ tenant, role, ...limited }),
  );
  if (options.json !== true)
    process.stderr.write(`credential ${login.id} expires at ${login.expiresAt.toISOString()}\n`);
}

async function revoke(tenant: string, options: CommonOptions & { readonly id?: string }): Promise<void> {
  const { id } = options;
  // Credentials are not stored, so the cluster cannot tell that an id was never issued.
  if (id !== undefined && !/^[0-9a-f]{16}$/.test(id))
    throw new UsageError("--id must be the 16 hexadecimal digits that tenant grant printed; omit it to revoke all");
  await withClient(options, ({ admin }) =>
    admin.revokeTenantCredentials(id === undefined ? { tenant } : { tenant, id }),
  );
  if (options.json === true) return writeJson({ tenant, revoked: id ?? "all" });
  await write(id === undefined ? "all credentials of the tenant are revoked\n" : "the credential is revoked\n");
}
