// Implements `foreshard tenant`, whose subcommands act on all tables that have a tenant key.

import type { Command } from "commander";
import { addTenantCredentialCommands } from "./tenant-credentials.js";

export function addTenantCommands(program: Command): void {
  const tenant = program.command("tenant").description("list, export, delete and restore tenants");
  addTenantCredentialCommands(tenant);
}
