// Workloads in which valid requests add up to more than one message, transaction or quota holds. The cluster may
// refuse to grow further, but what it has accepted must stay usable.

import { randomUUID } from "node:crypto";
import { limits } from "../../../src/base/config/limits.js";
import { tenantGroup } from "../../../src/prediction/load/tenant-group.js";
import { pick } from "../workload/scenario.js";
import { expectReadable } from "./audit.js";
import { isAccepted } from "./boundary.js";
import { keyText, noContents, unicodeText } from "./documents.js";
import { allEnded, times } from "./sequences.js";
import { type Context, deadline } from "./testbed.js";
import { TrackedTable } from "./tracked-table.js";
import { expectEqual, expectRows } from "./verdicts.js";

type Tables = Promise<readonly TrackedTable[]>;

/** Appends unique values to a row until it is full: first the longest values, then more than a transaction has steps. */
export async function growUniqueValues(context: Context): Tables {
  const table = await TrackedTable.create(context, "unique");
  await table.createIndex({ name: "values", fields: "values", unique: true });
  for (const { bytes, perWrite } of [
    { bytes: 990, perWrite: 20 },
    { bytes: 20, perWrite: 100 },
  ]) {
    const { key, doc } = table.row(noContents, {}, keyText(context.random, limits.keyBytes));
    await table.put({ key, doc });
    for (let values: string[] = []; values.length <= limits.batchOps;) {
      const append = times(perWrite, () => keyText(context.random, bytes));
      values = [...values, ...append];
      const write = table.write([{ key, doc: { ...doc, values } }], (rows, options) =>
        rows.change(key, { values: { append } }, options),
      );
      if (!(await isAccepted(write))) break;
    }
  }
  return [table];
}

/** Builds unique indexes on fields with unusual names. Each must become ready or be refused. */
export async function indexUnusualFields(context: Context): Tables {
  const { bed, random } = context;
  const names = [`$${random.hex(2)}`, "0", unicodeText(random, limits.fieldNameBytes, ".,")];
  const table = await TrackedTable.create(context, "fields");
  await table.putAll(times(20, (n) => table.row(noContents, Object.fromEntries(names.map((name) => [name, n])))));
  await Promise.all(
    names.map((field, index) =>
      bed.verdicts.check("limits", `${table.name}, a unique index`, () =>
        isAccepted(table.createIndex({ name: `index${index}`, fields: [field], unique: true })),
      ),
    ),
  );
  return [table];
}

/** Gives a tenant the longest name that a credential allows, and a rate below the width of its queries. */
export async function queryUnderQuota(context: Context): Tables {
  const { bed, random } = context;
  const table = await TrackedTable.create(context, "tenant", { fragments: 16, tenantKey: "prefix:/" });
  const issue = (tenant: string) => bed.retry(() => bed.db.admin.addTenantCredential({ tenant }));
  // The user name is in base64.
  let tenant = random.hex(limits.tenantUserLength).slice(0, (limits.tenantUserLength * 3) / 4);
  while (tenant.length > 1 && !(await isAccepted(issue(tenant)))) tenant = tenant.slice(1);
  const perSecond = pick(random, [5, 20, 50]);
  const rows = times(4 * perSecond, (n) => table.row(noContents, {}, `${tenant}/${n}`));
  await table.putAll(rows);
  const group = tenantGroup(tenant);
  await bed.retry(() => bed.db.admin.setQuota({ group, perSecond }));
  await bed.verdicts.check("replies", `${table.name}, ${rows.length} rows at ${perSecond} requests/s`, async () =>
    bed.withClient(
      async (client) => {
        const { rowsSeen } = await table.read(
          (target) => target.aggregate({ aggregates: [{ fn: "count" }], ...deadline }),
          client,
        );
        expectEqual("the count", rowsSeen, rows.length);
        const found = await table.read(
          (target) =>
            target.getMany(
              rows.map(({ key }) => key),
              deadline,
            ),
          client,
        );
        expectRows(
          table.name,
          found.flatMap((row) => row ?? []),
          rows,
        );
      },
      await issue(tenant),
    ),
  );
  await bed.retry(() => bed.db.admin.setQuota({ group, perSecond: 1e6 }));
  return [table];
}

/** Creates more fragments with the longest bounds than one message can describe. */
export async function splitAtLongKeys(context: Context): Promise<void> {
  const { bed, random } = context;
  const perTable = Math.ceil((0.2 * limits.messageBytes) / limits.keyBytes);
  for (let count = 0; count < 3; count++) {
    const splitAt = times(perTable, (n) => String(n).padStart(4, "0") + keyText(random, limits.keyBytes - 4));
    const table = await TrackedTable.create(context, "bounds", { partitioning: "range", splitAt, replicas: 1 });
    await table.putAll(times(20, (n) => table.row(noContents, {}, splitAt[n * 10])));
    await allEnded([bed.withClient((client) => expectReadable(table, client)), expectReadable(table, bed.plain)]);
    expectEqual(
      "the number of fragments",
      (await bed.retry(() => bed.db.cluster.fragments(table.name))).length,
      perTable + 1,
    );
  }
}

export interface HotRows {
  readonly fragments: number;
  readonly rows: number;
  readonly rowBytes: number;
  /** In total, and fewer than the request window holds. */
  readonly changes: number;
}

const increment = { n: { add: 1 } } as const;

/**
 * Increments counters in waves of concurrent requests, which fills replies, log records and the request window. Every
 * reply must have its document, and a request that is repeated within the window must not be applied again.
 */
export async function changeHotRows(context: Context, shape: HotRows): Promise<readonly TrackedTable[]> {
  const { verdicts } = context.bed;
  const table = await TrackedTable.create(context, "hot", { fragments: shape.fragments });
  const subject = `${table.name}, ${shape.changes} changes to ${shape.rows} rows of ${shape.rowBytes} bytes`;
  const rows = times(shape.rows, () => table.rowOfSize(shape.rowBytes, { n: 0 }));
  await table.putAll(rows);
  const repeat = await sendRepeatable(table);
  let isCorrect = true;
  for (let n = 1, left = shape.changes; left > 0; n++, left -= rows.length) {
    // The log does not retain all waves.
    await table.markFeed();
    const wave = rows.slice(0, left).map(({ key, doc }) => ({ key, doc: { ...doc, n } }));
    const replies = await allEnded(
      wave.map((row) => table.write([row], (target, options) => target.change(row.key, increment, options))),
    );
    // After a wrong reply, the remaining waves still have to fill the window.
    if (!isCorrect) continue;
    isCorrect = await verdicts.check("replies", subject, () => {
      expectEqual("the number of replies without a document", replies.filter(({ doc }) => doc == null).length, 0);
      expectRows(
        table.name,
        wave.map(({ key }, index) => ({ key, doc: replies[index]?.doc ?? {} })),
        wave,
      );
    });
  }
  await verdicts.check("replies", `a retry after ${subject}`, repeat);
  return [table];
}

/** Increments a new row, and returns a function that repeats the request. */
async function sendRepeatable(table: TrackedTable): Promise<() => Promise<void>> {
  const row = table.rowOfSize(100, { n: 0 });
  await table.put(row);
  const options = { ...deadline, requestId: randomUUID() };
  const send = () => table.read((target) => target.change(row.key, increment, options));
  const sentMs = performance.now();
  const first = await send();
  return async () => {
    const second = await send();
    const isInWindow = performance.now() - sentMs < limits.requestWindowMs;
    await table.put(row);
    if (isInWindow) expectEqual("[counter, version]", [second.doc?.n, second.version], [1, first.version]);
  };
}
