// Polls the cluster state: nodes, leaders, tables, fragments, moves, incidents, profiles, quotas and the plan.
// - Only `refresh` sends requests. One round runs at a time, and its requests may fail independently.
// - Ledger data is fetched again only when the ledger has advanced.

import type { z } from "zod";
import { type QuotaLine, quotaLine } from "../../../src/api/protocol/admin.js";
import { decodeLocations, type LocationPage, viewOfPages } from "../../../src/api/protocol/location-codec.js";
import type { OperationName } from "../../../src/api/protocol/operations.js";
import { type Fields, isFields } from "../../../src/base/kernel/fields.js";
import type { StorageOutlook } from "../../../src/control/health/report.js";
import type { ClusterView, NodeView } from "../../../src/control/ledger/view.js";
import { type NatsStatus, natsStatusSchema } from "../../nats-server/status.js";
import { askCluster, nodesAnswer } from "../../runtime/ask-cluster.js";
import type { Inbox } from "../../runtime/inbox.js";
import { type BackupHealth, backupHealth } from "../health/backups.js";
import { type PublicationHealth, publicationHealth } from "../health/publications.js";
import { storageOutlookSchema } from "../health/storage.js";
import { collectorTuning, thresholds } from "../tuning.js";
import {
  type IncidentLine,
  incidentLine,
  type LockLine,
  lockLine,
  type MoveLine,
  moveLine,
  type ProfileLine,
  profileLine,
} from "./decoders.js";

export interface PartitionNow {
  readonly partition: number;
  readonly term: number;
  readonly leader: string;
  readonly seq: number;
}

export interface StatePoller {
  /** Polls at most once per `freshMs`. Resolves when all requests have completed or failed. */
  refresh(): Promise<void>;
  /** Undefined if no router replied to the last poll. */
  partitions(): readonly PartitionNow[] | undefined;
  views(): ReadonlyMap<number, ClusterView>;
  nodes(): readonly NodeView[];
  moves(): readonly MoveLine[];
  pastMoves(): readonly MoveLine[];
  incidents(): readonly IncidentLine[];
  profiles(): readonly ProfileLine[];
  publications(): readonly PublicationHealth[];
  /** Their lags keep growing while the cluster does not reply. */
  backups(): readonly BackupHealth[];
  quotas(): readonly QuotaLine[];
  /** The last forecast that the leader reported. */
  storage(): StorageOutlook | undefined;
  natsStatus(): NatsStatus | undefined;
  /** Rows locked for at least `longLockMs`; undefined if unknown. */
  longLocks(): readonly LockLine[] | undefined;
  /** The leader's plan; undefined if there is no planner or it has not replied. */
  plan(): unknown;
}

const maxPages = 1_000;

export function createStatePoller(inbox: Inbox): StatePoller {
  const views = new Map<number, ClusterView>();
  let partitions: readonly PartitionNow[] | undefined;
  let moves: readonly MoveLine[] = [];
  let pastMoves: readonly MoveLine[] = [];
  let incidents: readonly IncidentLine[] = [];
  let profiles: readonly ProfileLine[] = [];
  let quotas: readonly QuotaLine[] = [];
  let publications: readonly PublicationHealth[] = [];
  let backups = { list: [] as readonly BackupHealth[], atMs: 0 };
  let storage: StorageOutlook | undefined;
  let plan: unknown;
  let natsStatus: NatsStatus | undefined;
  let longLocks: readonly LockLine[] | undefined;
  let round: Promise<void> | undefined;
  let roundAtMs = Number.NEGATIVE_INFINITY;
  let slowAtMs = Number.NEGATIVE_INFINITY;

  /** Returns undefined if the request is rejected or gets no reply. */
  async function ask(op: OperationName, body?: object): Promise<Fields | undefined> {
    const answer = await askCluster(inbox, op, body, collectorTuning.requestTimeoutMs);
    return isFields(answer) && !("fault" in answer) ? answer : undefined;
  }

  async function fetchNodes(): Promise<boolean> {
    const answer = nodesAnswer.safeParse(await ask("nodes"));
    partitions = answer.success ? answer.data.partitions : undefined;
    return answer.success;
  }

  /** Fetches all pages at one ledger sequence. Returns undefined if the sequence changes or a request fails. */
  async function fetchView(partition: number): Promise<ClusterView | undefined> {
    const pages: LocationPage[] = [];
    for (let skip = 0; pages.length < maxPages;) {
      const answer = await ask("view", { partition, seq: 0, skip });
      const page = decodeLocations(answer?.view);
      if (!page.ok || (pages[0] !== undefined && pages[0].seq !== page.value.seq)) return undefined;
      pages.push(page.value);
      if (page.value.next === 0) return viewOfPages(pages);
      skip = page.value.next;
    }
    return undefined;
  }

  async function fetchViews(): Promise<boolean> {
    let changed = false;
    for (const { partition, seq } of partitions ?? []) {
      if ((views.get(partition)?.seq ?? -1) >= seq) continue;
      const view = await fetchView(partition);
      if (view === undefined) continue;
      views.set(partition, view);
      changed = true;
    }
    return changed;
  }

  async function listOf<T>(
    op: OperationName,
    field: string,
    line: z.ZodType<T>,
    body?: object,
  ): Promise<T[] | undefined> {
    const answer = await ask(op, body);
    const given = answer?.[field];
    if (!Array.isArray(given)) return undefined;
    return given.flatMap((one: unknown) => {
      const checked = line.safeParse(one);
      return checked.success ? [checked.data] : [];
    });
  }

  async function run(): Promise<void> {
    if (!(await fetchNodes())) return;
    const changed = await fetchViews();
    const nowMs = performance.now();
    moves = (await listOf("moves", "moves", moveLine)) ?? moves;
    if (!changed && nowMs - slowAtMs < collectorTuning.slowEveryMs) return;
    slowAtMs = nowMs;
    const [past, found, declared, allowed, published, planned, nats, locks, reported, health] = await Promise.all([
      listOf("moves", "moves", moveLine, { history: true }),
      listOf("incidents", "incidents", incidentLine),
      listOf("profiles", "profiles", profileLine),
      listOf("quotas", "quotas", quotaLine),
      listOf("publications", "publications", publicationHealth),
      ask("plan"),
      ask("natsStatus"),
      listOf("transactions", "rows", lockLine, { heldMs: thresholds.longLockMs }),
      listOf("backups", "backups", backupHealth),
      ask("health"),
    ]);
    pastMoves = past ?? pastMoves;
    incidents = found ?? incidents;
    profiles = declared ?? profiles;
    quotas = allowed ?? quotas;
    publications = published ?? publications;
    if (reported !== undefined) backups = { list: reported, atMs: performance.now() };
    plan = planned;
    storage = storageOutlookSchema.safeParse(health?.storage).data ?? storage;
    natsStatus = natsStatusSchema.safeParse(nats).data;
    longLocks = locks;
  }

  return {
    refresh() {
      if (round !== undefined) return round;
      if (performance.now() - roundAtMs < collectorTuning.freshMs) return Promise.resolve();
      round = run().finally(() => {
        round = undefined;
        roundAtMs = performance.now();
      });
      return round;
    },
    partitions: () => partitions,
    views: () => views,
    nodes: () => [...(views.get(0)?.nodes.values() ?? [])].sort((a, b) => (a.id < b.id ? -1 : 1)),
    moves: () => moves,
    pastMoves: () => pastMoves,
    incidents: () => incidents,
    profiles: () => profiles,
    quotas: () => quotas,
    publications: () => publications,
    backups: () => backups.list.map((one) => ({ ...one, lagMs: one.lagMs + performance.now() - backups.atMs })),
    natsStatus: () => natsStatus,
    longLocks: () => longLocks,
    storage: () => storage,
    plan: () => plan,
  };
}
