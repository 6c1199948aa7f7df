// Copies the logins, the planner's settings and the load history into a backup of either kind.
// - A file is never changed. A part that has changed gets a new file, which `files` lists once it is durable.
// - A part that the cluster fails to supply keeps its last copy, and never stops the backup of rows.

import * as z from "zod";
import { pause, withRetries } from "../../bulk/retry.js";
import { type Client, FaultError } from "../../client/index.js";
import type { ClusterFiles } from "../manifest.js";
import { supervisorAttempts } from "../settings.js";
import { clusterFileNames, type Planning, planningSchema, rollupsSchema, writeClusterFile } from "./files.js";
import { readLayout } from "./layout.js";

interface CopyOptions {
  readonly client: Client;
  readonly folder: string;
  newName(): string;
  warn(text: string): void;
}

type Part = keyof typeof partNames;
type Written = readonly [name: string, sha256: string];

const partNames = { logins: "logins", planning: "planner settings", loadHistory: "load history" } as const;
const unsupportedCodes: readonly string[] = ["UNKNOWN_OPERATION", "NOT_POSSIBLE", "FORBIDDEN"];

const loginsDeadlineMs = 3000;
const planningEveryMs = 10_000;
/** A part that fails for less time, as in a failover, is not reported. */
const quietMs = 30_000;
const historyFileBytes = 16 * 1024 * 1024;
/** Each hour adds a file. Beyond this number the history is copied afresh, which also drops its expired hours. */
const maxHistoryFiles = 48;

const planningPage = z.object({
  policy: planningSchema.shape.policy,
  items: z.array(
    z.object({
      profile: planningSchema.shape.profiles.element.optional(),
      reshape: planningSchema.shape.reshapes.element.optional(),
    }),
  ),
  next: z.number().nullable(),
});
const historyPage = z.object({
  rollups: rollupsSchema,
  position: z.object({ created: z.string(), seq: z.number() }),
  more: z.boolean(),
});

/** For an ordinary backup. */
export async function copyCluster(options: CopyOptions): Promise<ClusterFiles> {
  const { warn } = options;
  const copy = new ClusterCopy(options);
  await copy.copyPlanning();
  await copy.copyLoadHistory();
  await copy.copyLogins(supervisorAttempts);
  for (const [part, { why }] of copy.failures) warn(`this backup lacks the ${partNames[part]}: ${why}`);
  return copy.files;
}

export class ClusterCopy {
  /** The parts whose last copy failed, although it may succeed later. */
  readonly failures = new Map<Part, { readonly sinceMs: number; readonly why: string }>();
  private readonly unsupported = new Set<Part>();
  private loginsRevision: string | undefined;
  private planningText: string | undefined;
  private writing: Promise<void> = Promise.resolve();
  private isClosed = false;

  constructor(
    private readonly options: CopyOptions,
    public files: ClusterFiles = {},
  ) {}

  get problem(): string | undefined {
    const [part, failure] = [...this.failures].find(([, { sinceMs }]) => performance.now() > sinceMs + quietMs) ?? [];
    return part && `the ${partNames[part]} cannot be copied: ${failure?.why}`;
  }

  copyLogins(attempts = 1): Promise<void> {
    return this.attempt("logins", async () => {
      const { loginsRevision: unless, options } = this;
      const request = { deadlineMs: loginsDeadlineMs, ...(unless !== undefined && { unless }) };
      const saved = await withRetries(() => options.client.admin.exportLogins(request), attempts);
      if (saved === undefined) return;
      const [logins, sha256] = await this.write(saved);
      this.list({ logins }, [[logins, sha256]]);
      this.loginsRevision = saved.revision;
    });
  }

  copyPlanning(): Promise<void> {
    return this.attempt("planning", async () => {
      const content = await withRetries(() => readPlanning(this.options.client), supervisorAttempts);
      const text = JSON.stringify(content);
      if (text === this.planningText) return;
      const [planning, sha256] = await this.write(content);
      this.list({ planning }, [[planning, sha256]]);
      this.planningText = text;
    });
  }

  copyLoadHistory(): Promise<void> {
    return this.attempt("loadHistory", async () => {
      const { admin } = this.options.client;
      const saved = this.files.loadHistory;
      const kept = saved !== undefined && saved.files.length < maxHistoryFiles ? saved : undefined;
      const written: Written[] = [];
      const rollups: string[] = [];
      for (let after = kept?.position; !this.isClosed;) {
        const reply = await withRetries(() => admin.planning("exportLoadHistory", { after }), supervisorAttempts);
        const { position, more, rollups: page } = historyPage.parse(reply);
        rollups.push(...page);
        const isFull = rollups.reduce((sum, { length }) => sum + length, 0) >= historyFileBytes;
        if (rollups.length > 0 && (isFull || !more)) written.push(await this.write(rollups.splice(0)));
        after = position;
        if (more) continue;
        const files = [...(kept?.files ?? []), ...written.map(([name]) => name)];
        this.list({ loadHistory: { files, position } }, written);
        return;
      }
    });
  }

  /** Keeps everything but the logins up to date. An error of the storage is left for the next checkpoint to meet. */
  async followPlanning(signal: AbortSignal): Promise<void> {
    await this.copyLoadHistory().catch(() => undefined);
    while (await pause(planningEveryMs, signal))
      await Promise.allSettled([this.copyPlanning(), this.copyLoadHistory()]);
  }

  /** No file is written afterwards, even if the cluster still answers a request. */
  async close(): Promise<void> {
    this.isClosed = true;
    await this.writing;
  }

  private list(part: ClusterFiles, written: readonly Written[]): void {
    const files = { ...this.files, ...part };
    const names = clusterFileNames(files);
    const all = [...Object.entries(files.sha256 ?? {}), ...written];
    this.files = { ...files, sha256: Object.fromEntries(all.filter(([name]) => names.includes(name))) };
  }

  private async write(content: object): Promise<Written> {
    if (this.isClosed) throw new Error("the backup has ended");
    const name = this.options.newName();
    const written = writeClusterFile(this.options.folder, name, content);
    this.writing = Promise.allSettled([this.writing, written]).then(() => undefined);
    return [name, await written.catch((cause: unknown) => Promise.reject(new WriteError(cause)))];
  }

  private async attempt(part: Part, copy: () => Promise<void>): Promise<void> {
    try {
      await copy();
      this.failures.delete(part);
    } catch (error) {
      if (error instanceof FaultError && unsupportedCodes.includes(error.code) && this.files[part] === undefined) {
        if (!this.unsupported.has(part))
          this.options.warn(`this backup lacks the ${partNames[part]}: ${reasonOf(error)}`);
        this.unsupported.add(part);
        this.failures.delete(part);
        return;
      }
      const cause = error instanceof WriteError ? error.cause : error;
      const sinceMs = this.failures.get(part)?.sinceMs ?? performance.now();
      this.failures.set(part, { sinceMs, why: cause instanceof Error ? cause.message : String(cause) });
      if (error instanceof WriteError) throw cause;
    }
  }
}

/** Tells the faults of the storage from those of the cluster. */
class WriteError extends Error {
  constructor(cause: unknown) {
    super("a file of the backup cannot be written", { cause });
  }
}

function reasonOf({ code, message }: FaultError): string {
  return code === "UNKNOWN_OPERATION" ? "the cluster runs a release before 0.4" : message;
}

async function readPlanning(client: Client): Promise<Planning> {
  const pages: z.output<typeof planningPage>[] = [];
  for (let skip: number | null = 0; skip !== null; skip = pages.at(-1)?.next ?? null)
    pages.push(planningPage.parse(await client.admin.planning("exportPlanning", { skip })));
  const items = pages.flatMap((page) => page.items);
  const [policy, calendar] = [pages[0]?.policy, await client.cluster.calendar()];
  return {
    ...(policy && { policy }),
    calendar: calendar && { timeZone: calendar.timeZone, days: [...calendar.days] },
    profiles: items.flatMap(({ profile }) => profile ?? []),
    reshapes: items.flatMap(({ reshape }) => reshape ?? []),
    layout: await readLayout(client),
  };
}
