// Declares `foreshard tenant`, whose subcommands act on all tables that have a tenant key.

import type { Command } from "commander";
import { UsageError } from "./failure.js";
import { acting, withCommon, withCommonButDeadline } from "./session.js";
import { addTenantCredentialCommands } from "./tenant-credentials.js";
import { deleteTenant, exportTenant, listTenants, showUsage } from "./tenant-data.js";
import { restoreTenantCommand } from "./tenant-restore.js";
import { atHelp, pastTime, withClockCheck } from "./time-argument.js";

const tablesOption = ["--tables <names>", "comma-separated table names (default: all with a tenant key)"] as const;

export function addTenantCommands(program: Command): void {
  const tenant = program.command("tenant").description("list, export, delete and restore tenants");
  withCommonButDeadline(tenant.command("list"))
    .description("list the tenants that have rows")
    .option(...tablesOption)
    .action(acting(listTenants));
  withCommonButDeadline(tenant.command("usage").argument("[name]", "the tenant (default: all)", tenantName))
    .description("count the rows and bytes of a tenant by table, or of all tenants")
    .option(...tablesOption)
    .action(acting(showUsage));
  withCommonButDeadline(named(tenant.command("export")).argument("[file]", "- for standard output", "-"))
    .description("write a tenant's rows as NDJSON; each line names its table")
    .option("--out <folder>", "write one file per table instead, which foreshard import can read")
    .option(...tablesOption)
    .action(acting(exportTenant));
  withCommon(named(tenant.command("delete")))
    .description("delete a tenant's rows")
    .option("--yes", "confirm the deletion (required)")
    .option(...tablesOption)
    .action(acting(deleteTenant));
  withCommonButDeadline(withClockCheck(named(tenant.command("restore"))))
    .description("return a tenant's rows in the live tables to their state in a backup")
    .requiredOption("--from <location>", "the folder or s3://BUCKET/PREFIX of a backup of any kind")
    .option("--at <time>", atHelp, pastTime("--at"))
    .option(...tablesOption)
    .option("--missing-only", "only add the rows that are missing; replace and delete none")
    .option("--yes", "confirm that current rows are replaced or deleted")
    .option("--check", "write nothing; show what would change")
    .action(acting(restoreTenantCommand));
  addTenantCredentialCommands(tenant);
}

function named(command: Command): Command {
  return command.argument("<name>", "the tenant", tenantName);
}

function tenantName(text: string): string {
  if (text === "") throw new UsageError("the name of a tenant cannot be empty");
  return text;
}
