// Tables, indexes, users, quotas and load profiles of a given size or number.

import type { CreateTableOptions, ProfileOptions } from "../../../cluster/client/index.js";
import { limits } from "../../../src/base/config/limits.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { expectReadable } from "./audit.js";
import type { Attempt, Boundary, Group, Probe } from "./boundary.js";
import { keyText } from "./documents.js";
import { allEnded, chunksOf, times } from "./sequences.js";
import { deadline, type Testbed } from "./testbed.js";
import { dropTable, TrackedTable } from "./tracked-table.js";
import { ignoring } from "./verdicts.js";

function definition(attempts: Boundary["attempts"], group: Group = "definitions"): Boundary {
  return { group, attempts };
}

/** Creates objects until `list` returns `size` of them. */
function counted(
  list: (probe: Probe) => Promise<readonly unknown[]>,
  add: (probe: Probe) => Promise<unknown>,
): Attempt {
  return async (probe, size) => {
    const count = async (): Promise<number> => (await probe.bed.retry(() => list(probe))).length;
    for (const chunk of chunksOf(
      times(size - (await count()), () => probe),
      50,
    ))
      await allEnded(chunk.map(add));
    await probe.bed.until(async () => {
      const listed = await count();
      return listed === size ? undefined : `${listed} are listed`;
    });
  };
}

async function useTable(probe: Probe, layout: Partial<CreateTableOptions>): Promise<void> {
  const table = await TrackedTable.create(probe, "defined", layout);
  await table.grow(3);
  await probe.bed.withClient((client) => expectReadable(table, client));
  await dropTable(probe.bed, table.name);
}

async function addTable({ bed }: Probe): Promise<string> {
  const name = bed.newName("filler");
  await bed.retry(() => bed.db.admin.createTable({ name, fragments: 1, replicas: 1, ifAbsent: true }));
  return name;
}

function addIndex({ bed, table }: Probe, fieldCount = 1, name = bed.newName("index")): Promise<void> {
  return table.createIndex({ name, fields: times(fieldCount, () => bed.newName("field")) });
}

/** Unlike the library's call, this does not wait until the rows are counted. */
function addQuota({ bed }: Probe, keys: readonly string[] = []): Promise<unknown> {
  const quota = { group: bed.newName("group"), ...(keys.length === 0 ? { perSecond: 1000 } : { rows: 1e6, keys }) };
  return bed.retry(() => bed.request(subjects.cluster("setQuota"), { ...quota, ...deadline }));
}

function addProfile({ bed, table }: Probe, tables: ProfileOptions["tables"] = [table.name]): Promise<void> {
  const expires = new Date(Date.now() + 30 * 86_400_000).toISOString();
  const profile = {
    name: bed.newName("profile"),
    group: bed.newName("group"),
    tables,
    schedule: "0 2 * * *",
    duration: "1m",
    expires,
  };
  return bed.retry(() => bed.db.admin.putProfile({ ...profile, rates: { get: 1 } }));
}

function nameOf(bed: Testbed, length: number): string {
  return bed.newName("long").padEnd(length, "x");
}

async function useGrants({ bed, table }: Probe, size: number): Promise<void> {
  const tables = [...times(size - 1, () => nameOf(bed, limits.nameLength)), table.name];
  const login = await bed.retry(() => bed.db.admin.addUser({ user: bed.newName("user"), role: "writer", tables }));
  await bed.withClient((client) => table.put(table.row(), client), login);
  await bed.retry(() => bed.db.admin.removeUser(login.user)).catch(ignoring("NOT_FOUND"));
}

function referenceChain(depth: number): object {
  const links = Array.from({ length: depth - 2 }, (_, at) => [at, { $ref: `#/$defs/${at + 1}` }]);
  return { $ref: "#/$defs/0", $defs: { ...Object.fromEntries(links), [depth - 2]: {} } };
}

export const definitionLimits = {
  nameLength: definition({
    table: (probe, size) => useTable(probe, { name: nameOf(probe.bed, size) }),
    index: (probe, size) => addIndex(probe, 1, nameOf(probe.bed, size)),
  }),
  replicas: definition({ table: (probe, replicas) => useTable(probe, { replicas }) }),
  schemaBytes: definition({
    table: (probe, size) => useTable(probe, { schema: { title: "x".repeat(size - '{"title":""}'.length) } }),
  }),
  subschemas: definition({
    table: (probe, size) => useTable(probe, { schema: { allOf: times(size - 1, () => true) } }),
  }),
  schemaDepth: definition({ table: (probe, size) => useTable(probe, { schema: referenceChain(size) }) }),
  indexFields: definition({ index: (probe, size) => addIndex(probe, size) }),
  indexes: definition({
    index: counted(
      ({ bed, table }) => bed.db.cluster.indexes(table.name),
      (probe) => addIndex(probe),
    ),
  }),
  grantedTables: definition({ user: useGrants }),
  quotaKeys: definition({
    quota: (probe, size) =>
      addQuota(
        probe,
        times(size, () => `${probe.table.name}:${probe.random.hex(4)}`),
      ),
  }),
  quotaKeyLength: definition({ quota: (probe, size) => addQuota(probe, [`${probe.table.name}:`.padEnd(size, "k")]) }),
  profileKeys: definition({
    profile: (probe, size) =>
      addProfile(probe, [{ table: probe.table.name, keys: times(size, () => keyText(probe.random, limits.keyBytes)) }]),
  }),
  profileTables: definition(
    { profile: async (probe, size) => addProfile(probe, await allEnded(times(size, () => addTable(probe)))) },
    "metadata",
  ),
  profiles: definition(
    {
      profile: counted(
        ({ bed }) => bed.db.cluster.profiles(),
        (probe) => addProfile(probe),
      ),
    },
    "metadata",
  ),
  quotas: definition(
    {
      quota: counted(
        ({ bed }) => bed.db.cluster.quotas(),
        (probe) => addQuota(probe),
      ),
    },
    "metadata",
  ),
  tables: definition({ table: counted(({ bed }) => bed.db.cluster.tables(), addTable) }, "tables"),
  fragmentsPerTable: definition(
    { table: (probe, fragments) => useTable(probe, { fragments, replicas: 1 }) },
    "fragments",
  ),
} as const satisfies Record<string, Boundary>;
