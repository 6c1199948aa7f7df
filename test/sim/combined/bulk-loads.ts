// Loads files into new tables, as a restore does, while another client writes to them and reads them.

import { setTimeout as sleep } from "node:timers/promises";
import { type Client, FaultError, type Level } from "../../../cluster/client/index.js";
import { type DescribedFragment, describedFragment, uploadName } from "../../../src/api/protocol/file-operations.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import type { Random } from "../../../src/base/kernel/random.js";
import { partitionOfFragment } from "../../../src/base/names/subjects.js";
import { rowKey, rowValue, tablePrefix } from "../../../src/data/fragment/layout.js";
import { versionOf } from "../../../src/data/fragment/record.js";
import type { StoreEntry } from "../../../src/data/fragment/store.js";
import { prepareIndexes } from "../../../src/data/indexes/entries.js";
import { entriesOf } from "../../../src/data/indexes/maintenance.js";
import { encodeDocument } from "../../../src/data/query/document.js";
import { positionOf } from "../../../src/data/table/key.js";
import type { CheckResult } from "../../../tools/lab/workload/verdict.js";
import { must } from "../../results.js";
import type { World } from "../world.js";

export const loadedTables = /^loaded\d+$/;

const keys = ["a", "b", "c", "d", "e"];
const shape = { partitioning: "range", key: { partition: "string" } } as const;
const levels: readonly Level[] = ["strong", "any"];

interface Trial {
  readonly name: string;
  /** The load was acknowledged, or a read has seen its rows. */
  mustBeLoaded: boolean;
  isWritten: boolean;
}

export class BulkLoads {
  private readonly trials: Trial[] = [];
  private readonly violations: string[] = [];

  constructor(
    private readonly world: World,
    private readonly db: Client,
    private readonly hash: Hash,
    private readonly random: Random,
  ) {}

  async run(untilMs: number): Promise<void> {
    for (let round = 0; this.world.clock.nowMs < untilMs; round++) {
      await this.attempt(`loaded${round}`).catch(ignoreFault);
      await sleep(3000 * this.random.next());
    }
  }

  /** Call once the cluster has recovered. */
  async check(): Promise<CheckResult> {
    const { violations, trials } = this;
    for (const { name, mustBeLoaded, isWritten } of trials) {
      const keysOf = async (filter = {}): Promise<string> =>
        (await this.db.table(name).page({ filter, deadlineMs: 30_000 })).rows.map(({ key }) => key).join("");
      const [all, indexed] = [await keysOf(), await keysOf({ n: 1 })];
      const loaded = all.replace("w", "");
      if (loaded !== keys.join("") && (mustBeLoaded || loaded !== "")) violations.push(`${name} ends with "${all}"`);
      if (isWritten && !all.includes("w")) violations.push(`${name} has lost a write`);
      if (indexed !== loaded) violations.push(`the index of ${name} finds "${indexed}" of "${all}"`);
    }
    return { checker: "bulk loads are atomic and last", unit: "tables", judged: trials.length, needed: 0, violations };
  }

  private async attempt(name: string): Promise<void> {
    const { db, random } = this;
    await db.admin.createTable({ name, ...shape });
    const trial = { name, mustBeLoaded: false, isWritten: false };
    this.trials.push(trial);
    const index = db.admin.createIndex({ table: name, name: "n", fields: "n" }).then(() => undefined, ignoreFault);
    if (random.next() < 0.8) await index;
    const done = new AbortController();
    const others = [this.read(trial, done.signal), random.next() < 0.4 && this.write(trial).catch(ignoreFault)];
    await this.load(trial).catch(ignoreFault);
    done.abort();
    await Promise.all([index, ...others]);
  }

  private async load(trial: Trial): Promise<void> {
    const { world, random } = this;
    const { admin } = this.db;
    const place = { table: trial.name, at: "" };
    const fragment = describedFragment.parse(Object(await admin.replicaFiles("describeFragment", place)).described);
    const { entries, bytes } = this.build(fragment);
    const name = random.hex(8);
    for (const node of fragment.nodes) {
      await admin.replicaFiles("acceptFiles", { ...place, node, name, bytes });
      const host = world.seats.find((seat) => seat.name === node)?.host;
      if (host !== undefined && random.next() < 0.95)
        world.files.upload(host, uploadName(fragment.fragment, name), entries);
    }
    const { to, rules, lsn } = fragment;
    const load = { ...place, name, to, rules, lsn: lsn + 1, rows: keys.length, bytes, mayExpire: false };
    await admin.replicaFiles("loadFiles", load);
    trial.mustBeLoaded = true;
  }

  private build({ id, fragment, lsn, indexes }: DescribedFragment): { entries: StoreEntry[]; bytes: number } {
    const prefix = tablePrefix(partitionOfFragment(fragment), id);
    const value = rowValue(versionOf(lsn + 1, 0), must(encodeDocument({ n: 1 })));
    const positions = keys.map((key) => must(positionOf(shape, [key], this.hash)));
    const entries = positions.flatMap((position) => {
      const key = rowKey(prefix, position);
      return [{ key, value }, ...(entriesOf(prepareIndexes(indexes), prefix, key, { n: 1 }) as StoreEntry[])];
    });
    return { entries, bytes: positions.reduce((sum, { length }) => sum + length + value.length, 0) };
  }

  private async write(trial: Trial): Promise<void> {
    await sleep(400 * this.random.next());
    await this.db.table(trial.name).put("w", {});
    trial.isWritten = true;
  }

  private async read(trial: Trial, signal: AbortSignal): Promise<void> {
    for (let turn = 0; !signal.aborted; turn++) {
      const row = await this.db
        .table(trial.name)
        .get("a", { level: levels[turn % levels.length] as Level, deadlineMs: 300 })
        .catch(ignoreFault);
      trial.mustBeLoaded ||= Boolean(row);
      await sleep(20);
    }
  }
}

function ignoreFault(error: unknown): undefined {
  if (!(error instanceof FaultError)) throw error;
}
