// Moves the journals of a cluster into the folder of a continuous backup, one pass at a time.

import type { Hash } from "../../../src/base/kernel/hash.js";
import { watchPlaceOf } from "../../../src/data/query/cursor.js";
import type { Client } from "../../client/index.js";
import type { ClusterCopy } from "../cluster/copy.js";
import { createChecked } from "../manifest.js";
import type { RateLimiter } from "../rate-limit.js";
import { pathIn } from "../storage/location.js";
import { Bases } from "./bases.js";
import { type Catalog, fileNames, newFileName, type Settings } from "./catalog.js";
import type { CatalogWriter } from "./catalog-writer.js";
import { ChangeWriter, updateDecoder } from "./change-writer.js";
import { CommitOrder, type PendingWrites, type TimedWrite } from "./commit-order.js";
import { type Coverage, coverageOf, prune } from "./coverage.js";
import { removeFiles } from "./folder.js";
import { Journals } from "./journals.js";
import { decodePending, encodePending } from "./pending.js";
import { expectReport } from "./rollback.js";
import { Spans } from "./spans.js";

/** The lag at which an open transaction is reported as its cause. */
const heldBackMs = 20_000;

export interface RecorderOptions {
  readonly client: Client;
  readonly folder: string;
  readonly catalog: Catalog;
  readonly writer: CatalogWriter;
  readonly hash: Hash;
  readonly pace: RateLimiter;
  /** Undefined in a backup of chosen tables. */
  readonly cluster: ClusterCopy | undefined;
  warn(text: string): void;
}

export class Recorder {
  readonly journals: Journals;
  readonly bases: Bases;
  /** What the catalog on disk covers. */
  coverage: Coverage;
  private readonly order: CommitOrder;
  private readonly spans: Spans;
  private readonly changes: ChangeWriter;
  /** Whether the last checkpoint could not advance. */
  private isHeldBack = false;
  private newSettings: { readonly fromMs: number; readonly settings: Settings } | undefined;

  constructor(private readonly options: RecorderOptions) {
    const { client, folder, catalog, pace, warn } = options;
    this.order = new CommitOrder(pendingIn(catalog));
    this.journals = new Journals(client, catalog, this.order, { warn });
    this.spans = new Spans(client, catalog);
    this.changes = new ChangeWriter(folder, catalog);
    this.bases = new Bases(client, folder, catalog, this.changes, pace, warn);
    this.coverage = coverageOf(catalog);
  }

  /** No write that has been read so far gets a later time. */
  get latestMs(): number {
    return this.order.latestMs;
  }

  /** Why a table is not backed up although passes succeed. */
  get problem(): string | undefined {
    const { journals, order, options } = this;
    const { coveredMs } = options.catalog;
    const late = [...this.spans.open().values()].filter(({ lateFromMs }) => lateFromMs !== undefined);
    const causes = journals.stalled().map((source) => journals.describeStall(source));
    if (late.length > 0 && causes.length > 0)
      return `the backup of ${late.map(({ table }) => table).join(", ")} waits, because ${causes.join(", and ")}`;
    if (this.isHeldBack && coveredMs > 0 && order.passMs > coveredMs + heldBackMs)
      return "the backup waits for an open transaction; see foreshard transactions";
    return journals.clock.problem ?? this.bases.problem ?? options.cluster?.problem;
  }

  /** Starts the copies that are due. Call it directly after a checkpoint. */
  startCopies(): void {
    this.bases.start(this.stalledSources(), this.journals.updatedTables(), this.journals.hasUpdates);
  }

  private stalledSources(): ReadonlySet<number> {
    return new Set(this.journals.stalled().map(({ source }) => source));
  }

  /** May be called again after an error of the cluster. */
  async pass(signal: AbortSignal): Promise<void> {
    const { journals, order, bases } = this;
    const listCopies = bases.prepare();
    await journals.pass(signal);
    const sources = [...journals.sources.values()].filter((source) => journals.isBackedUp(source));
    await this.spans.update(sources, order.passMs, journals.hasUpdates);
    listCopies(order.latestMs, this.stalledSources());
  }

  /** Stores the quotas and publications with the next checkpoint. */
  setSettings(settings: Settings): void {
    this.newSettings = { fromMs: this.order.passMs, settings };
  }

  /** Stores the writes whose time is final. Call it directly after a pass. After an error the recorder is unusable. */
  async checkpoint(): Promise<void> {
    const { folder, catalog, cluster } = this.options;
    const { journals, order } = this;
    const stalled = this.stalledSources();
    const { untilMs, writes, blocked } = order.release(stalled.size > 0);
    this.isHeldBack = untilMs <= catalog.coveredMs;
    if (this.isHeldBack && writes.length === 0) return;
    const late = journals.withIndexedTables([...stalled, ...blocked]);
    this.spans.markLate(late, journals.withIndexedTables(journals.undated), untilMs, order.latestMs + 1);
    journals.undated.clear();
    await this.append(writes);
    await this.saveSettings();
    // Logins are read after the pass, so the covered time holds for revocations too.
    await cluster?.copyLogins();
    if (catalog.coveredMs === 0) catalog.oldestMs = untilMs;
    catalog.coveredMs = Math.max(catalog.coveredMs, untilMs);
    if (journals.updatedTables().size > 0 && catalog.format < 3) catalog.format = 3;
    catalog.positions = this.journals.positions();
    catalog.pending = encodePending(this.order.save());
    const before = fileNames(catalog);
    catalog.cluster = cluster?.files;
    prune(catalog);
    const coverage = coverageOf(catalog);
    expectReport(catalog, coverage.coveredUntilMs);
    await this.saveCatalog();
    this.coverage = coverage;
    const kept = fileNames(catalog);
    await removeFiles(
      folder,
      [...before].filter((name) => !kept.has(name)),
    );
  }

  /** Reports resume only once the gap of a rollback is on disk, because they remove the evidence for it. */
  private async saveCatalog(): Promise<void> {
    const { catalog, writer } = this.options;
    if (!this.journals.hasUnsavedRollback) return writer.write(catalog);
    await writer.write({ ...catalog, reportedMs: undefined });
    catalog.reportedMs = undefined;
    this.journals.hasUnsavedRollback = false;
  }

  private async append(writes: readonly TimedWrite[]): Promise<void> {
    const bySource = new Map<number, TimedWrite[]>();
    for (const write of writes) {
      if (!bySource.has(write.source)) bySource.set(write.source, []);
      bySource.get(write.source)?.push(write);
    }
    const updated = this.journals.updatedTables();
    for (const [source, span] of this.spans.open()) {
      const own = bySource.get(source);
      if (own !== undefined) await this.changes.append(span, own);
      const table = updated.get(source);
      const progress = table && bySource.get(table.updatesSource);
      if (table && progress) await this.changes.append(span, progress, updateDecoder(table));
      const place = watchPlaceOf(this.journals.sources.get(source)?.cursor, this.options.hash);
      if (place.ok) span.lastLsn = Math.max(span.lastLsn, ...place.value.marks.map(({ lsn }) => lsn));
    }
  }

  private async saveSettings(): Promise<void> {
    const { newSettings, options } = this;
    if (newSettings === undefined) return;
    this.newSettings = undefined;
    const name = newFileName(options.catalog, "settings");
    const sha256 = await createChecked(pathIn(options.folder, name), newSettings.settings);
    options.catalog.settings.push({ fromMs: newSettings.fromMs, name, sha256 });
  }
}

export function pendingIn({ pending }: Catalog): PendingWrites | undefined {
  return pending === null ? undefined : decodePending(pending);
}
