// Tries to reach other tenants' rows with tenant credentials, and to use credentials after they have ended.
// The workload's keys begin with their tenant's name, so the checks do not rely on how the engine reads a tenant key.

import { setTimeout as sleep } from "node:timers/promises";
import type { Client, Key, Table } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { TenantSession } from "./environment.js";
import { asFault, collect, type Run } from "./run.js";
import { keyText, pick, type Tenant, type TestTable } from "./scenario.js";

/** An attempt on a row of another tenant, which must fail. */
type Trespass = (client: Client, table: Table, key: Key) => Promise<unknown>;

const stolen = { stamp: "trespass" };
const trespasses: Readonly<Record<string, Trespass>> = {
  get: (_, table, key) => table.get(key),
  getAny: (_, table, key) => table.get(key, { level: "any" }),
  getMany: (_, table, key) => table.getMany([key]),
  put: (_, table, key) => table.put(key, stolen),
  update: (_, table, key) => table.update(key, stolen),
  delete: (_, table, key) => table.delete(key),
  transact: (client, { name }, key) => client.transact([{ table: name, op: "put", key, doc: stolen }]),
  function: (client, { name }, key) => client.transact((tx) => tx.table(name).get(key)),
};

/** Reads without any restriction, which must return only the keys of the credential's tenant. */
const surveys: Readonly<Record<string, (client: Client, table: Table) => Promise<readonly { key: Key }[]>>> = {
  scan: (_, table) => collect(table.scan({ limit: 3 })),
  reverse: (_, table) => collect(table.scan({ reverse: true, level: "any" })),
  snapshot: (client, { name }) => client.transact(async (tx) => tx.table(name).scan({})),
  async watch(_, table) {
    const batches = table.watch({ waitMs: 500 }).batches();
    await batches.next();
    return (await batches.next()).value?.changes ?? [];
  },
};

export function tenantTables(run: Run): readonly TestTable[] {
  return run.has("credentials") ? run.tables.filter(({ definition }) => definition.tenantKey !== undefined) : [];
}

export class Intruder {
  private readonly random: Random;

  constructor(private readonly run: Run) {
    this.random = run.random.fork("credentials");
  }

  /** Each round issues a credential, misuses it, ends it, and tries it again. */
  async tryRepeatedly(): Promise<void> {
    const { run, random } = this;
    do {
      const tenant = pick(
        random,
        run.tenants.filter(({ isBulk }) => !isBulk),
      );
      const ttlMs = random.next() < 0.3 ? 3000 : undefined;
      const session = await run.retry(() => run.env.connectTenant(tenant.name, ttlMs));
      const issuedMs = run.now();
      for (let count = 0; count < 6; count++) await this.misuse(session, tenant);
      if (ttlMs === undefined)
        await run.administer(() => run.db.admin.revokeTenantCredentials({ tenant: tenant.name, id: session.id }));
      else await sleep(Math.max(0, issuedMs + ttlMs + run.env.skewMs - run.now()));
      await this.useEnded(session, tenant);
      await session.exit();
      run.overlaps.record(
        "credentials",
        tenantTables(run).map(({ name }) => name),
        run.since(issuedMs),
      );
    } while (await run.pause(random, run.env.operatorMs / 2));
  }

  private async misuse({ client }: TenantSession, tenant: Tenant): Promise<void> {
    const { run, random } = this;
    const table = pick(random, tenantTables(run));
    const handle = client.table(table.name);
    const other = pick(
      random,
      run.tenants.filter((one) => one !== tenant),
    );
    const [name, trespass] = pick(random, Object.entries(trespasses));
    const key = pick(random, other.keys);
    await this.expectDenied(`${name} of ${key} as ${tenant.name}`, trespass(client, handle, table.key(key)));
    const [kind, survey] = pick(random, Object.entries(surveys));
    const rows = await survey(client, handle).catch((error: unknown) => void asFault(error));
    const foreign = rows?.map(({ key }) => keyText(key)).filter((text) => !text.startsWith(`${tenant.name}/`));
    if (foreign !== undefined)
      run.expect("credentials", foreign.length === 0, () => `a ${kind} as ${tenant.name} returned ${foreign}`);
    const aggregated = handle.aggregate({ aggregates: [{ fn: "count" }] });
    const count = await aggregated.then(
      ({ rowsSeen }) => rowsSeen,
      (error: unknown) => void asFault(error),
    );
    run.expect("credentials", (count ?? 0) <= tenant.keys.length, () => `${tenant.name} counted ${count} rows`);
  }

  private async useEnded({ client }: TenantSession, tenant: Tenant): Promise<void> {
    const table = pick(this.random, tenantTables(this.run));
    const [name, attempt] = pick(this.random, Object.entries(trespasses));
    const key = table.key(pick(this.random, tenant.keys));
    await this.expectDenied(`${name} with an ended credential`, attempt(client, client.table(table.name), key));
  }

  /** Temporary errors are allowed at any time. An error that depends on the row would reveal something about it. */
  private async expectDenied(what: string, attempt: Promise<unknown>): Promise<void> {
    const error = await attempt.then(() => undefined, asFault);
    const isDenied = error !== undefined && (error.retry !== "no" || /^(FORBIDDEN|UNKNOWN_TABLE)$/.test(error.code));
    this.run.expect("credentials", isDenied, () => `${what} gave ${error?.code ?? "a result"}`);
  }
}
