// Implements `foreshard tenant`, whose subcommands act on all tables that have a tenant key.

import type { Command } from "commander";

export function addTenantCommands(program: Command): void {
  program.command("tenant").description("list, export, delete and restore tenants");
}
