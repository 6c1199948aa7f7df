// Implements `foreshard profile put|list|remove`. A profile declares expected demand in advance.

import type { Command } from "commander";
import { type ExpectedLoad, FaultError, type ProfileOptions } from "../../cluster/client/index.js";
import { readSettings, type Settings } from "../../cluster/platform/settings-file.js";
import { valueOfJson } from "./arguments.js";
import { demandText, expectedText } from "./expect.js";
import { UsageError } from "./failure.js";
import { commandOf } from "./operation-command.js";
import { note, write, writeJson, writeList } from "./output.js";
import { acting, type CommonOptions, deadlineOf, withClient, withCommon } from "./session.js";

const example = `
A profile is a JSON file such as
  {"name": "nightly", "group": "report", "tables": ["orders"], "schedule": "0 2 * * *", "timeZone": "Europe/Oslo",
   "duration": "30m", "rates": {"scan": 20, "get": 200}, "expires": "2027-12-31"}
and a calendar event, for all groups,
  {"name": "sale", "group": "*", "tables": ["orders"], "schedule": "0 8 27 11 *", "duration": "12h", "factor": 3, "expires": "2027-12-31"}
The group of a tenant is "tenant:NAME". For a single event, use: foreshard expect
A table may also be {"table": "orders", "keys": [...]}: the demand then applies only to those keys.`;

export function addProfileCommands(program: Command): void {
  const profile = program.command("profile").description("manage demand that client groups declare in advance");
  withCommon(commandOf(profile, "putProfile").argument("<file>")).addHelpText("after", example).action(acting(put));
  withCommon(commandOf(profile, "profiles")).action(acting(list));
  withCommon(commandOf(profile, "removeProfile").argument("<name>")).action(acting(remove));
}

async function put(file: string, options: CommonOptions): Promise<void> {
  const profile = await readSettings(file, '{"name": "nightly", …}, as profile put --help shows');
  if (!profile.ok) throw new UsageError(profile.fault.message);
  // The cluster validates the profile.
  const fields = valueOfJson(profile.value, file) as Settings;
  const request = { ...fields, ...deadlineOf(options) } as unknown as ProfileOptions;
  const outlook = await withClient(options, async (client) => {
    await client.admin.putProfile(request);
    return client.cluster.outlook(request.name).catch(withoutOutlook);
  });
  if (options.json === true) return writeJson({ profile: request.name, ...(outlook && { outlook }) });
  await write(`profile ${request.name} is declared\n${outlook === undefined ? "" : expectedText(outlook)}`);
}

/** The profile is stored even if the cluster cannot judge it, for example during an upgrade. */
function withoutOutlook(error: unknown): ExpectedLoad | undefined {
  if (!(error instanceof FaultError)) throw error;
  note(`could not check whether the load fits (${error.code})`);
  return undefined;
}

async function list(options: CommonOptions): Promise<void> {
  const profiles = await withClient(options, (client) => client.cluster.profiles());
  await writeList(options, ["profiles", profiles], "no profiles are declared", {
    PROFILE: ({ name }) => name,
    GROUP: ({ group }) => group,
    TABLES: ({ tables }) => tables.map(({ table, keys }) => (keys === 0 ? table : `${table} (${keys} keys)`)).join(" "),
    SCHEDULE: ({ schedule, timeZone }) => `${schedule} ${timeZone}`,
    LASTS: ({ durationMs }) => `${durationMs / 60_000} min`,
    DEMAND: demandText,
    NEXT: ({ nextMs }) => (nextMs === null ? "never" : new Date(nextMs).toISOString()),
    EXPIRES: ({ expiresMs }) => new Date(expiresMs).toISOString().slice(0, 10),
  });
}

async function remove(name: string, options: CommonOptions): Promise<void> {
  await withClient(options, (client) => client.admin.removeProfile(name));
  await (options.json === true ? writeJson({ removed: name }) : write(`profile ${name} is removed\n`));
}
