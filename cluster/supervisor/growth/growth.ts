// Accepts, runs and reports the growth of a cluster (`switch.ts`).
// - A request is recorded in the data folder, so a restart continues it. Only a failure or a cancellation ends it early.
// - Requests are handled one at a time.

import { rm } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import type { BodyOf } from "../../../src/api/protocol/operations.js";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import type { GrowthPlan, GrowthState } from "../../client/growth.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { loadCredentials, writePrivate } from "../../nats-server/credentials.js";
import { type Layout, localServersOf, removeStores } from "../../nats-server/layout.js";
import { changeFacts } from "../data-dir.js";
import type { ClusterWatcher } from "../servers.js";
import type { Site } from "../site.js";
import { messageOf, replicateAll, unwrap, withAccounts } from "./accounts.js";
import { folderKeyOf, type JoinFile, joinFileIn } from "./join-file.js";
import { clusterError, layoutFor, machineError } from "./preconditions.js";
import { storedCopies } from "./stored.js";
import {
  estimatedPauseMs,
  type Survey,
  singleCopyWarnings,
  streamBytes,
  survey,
  unspread,
  unstored,
} from "./survey.js";
import { Switch } from "./switch.js";

/** Everything but the site. */
export interface Service {
  suspend(): Promise<void>;
  resume(): Promise<Result<unknown>>;
  /** How long the latest start took. */
  startMs(): number;
}

const retryMs = 5000;
const handoverMs = 4000;

interface Attempt {
  readonly abort: AbortController;
  readonly ended: Promise<void>;
}

export class Growth {
  readonly handlers = {
    grow: (request: BodyOf<"grow">) => this.inTurn(() => this.request(request)),
    cancelGrowth: () => this.inTurn(() => this.cancel()),
    growthState: async () => ok(await this.state()),
  };
  private attempt: Attempt | undefined;
  private last: Promise<unknown> = Promise.resolve();
  private waitsFor = "";
  private readonly firstSeqs = new Map<string, number>();
  private failure: string | undefined;
  private pausedMs: number | undefined;
  /** Requests are rejected before the start has finished, during the pause, and after `close`. */
  private isOpen = false;
  private readonly closing = new AbortController();

  constructor(
    private readonly site: Site,
    private readonly watcher: Pick<ClusterWatcher, "onFailed">,
    private readonly service: Service,
  ) {}

  /** Call once the hosts serve. Continues a growth that the data folder records. */
  start(): void {
    this.isOpen = true;
    void this.finish();
    this.begin();
  }

  /** Makes sure that the streams are replicated, and then deletes the previous servers' stores. */
  private async finish(): Promise<void> {
    const { access, dataDir, log } = this.site;
    const { layout } = dataDir.facts;
    if (access === undefined || layout === undefined || layout.network?.isOrigin === false) return;
    for (; !this.isClosed && this.site.access === access; await sleep(retryMs, undefined, { ref: false }))
      try {
        await withAccounts({ dataDir: dataDir.path, access, signal: this.closing.signal }, replicateAll);
        return await removeStores(dataDir.path, layout.replaces);
      } catch (error) {
        if (!this.isClosed) log("warn", "streamsNotReplicated", { why: messageOf(error) });
      }
  }

  private begin(): void {
    const { access, dataDir } = this.site;
    const layout = dataDir.facts.nextLayout;
    if (layout === undefined || access === undefined || access.source === "external" || this.isClosed) return;
    if (this.attempt !== undefined) return;
    const abort = new AbortController();
    this.failure = undefined;
    this.waitsFor = "the new NATS servers are starting";
    const ended = this.run(new Switch(this.site, access, layout, abort.signal), abort.signal)
      .catch((error: unknown) => this.watcher.onFailed?.(`the cluster must be started again: ${messageOf(error)}`))
      .finally(() => {
        this.attempt = undefined;
      });
    this.attempt = { abort, ended };
  }

  async close(): Promise<void> {
    this.closing.abort();
    this.attempt?.abort.abort();
    await this.attempt?.ended;
  }

  private get isClosed(): boolean {
    return this.closing.signal.aborted;
  }

  private inTurn(work: () => Promise<Result<object>>): Promise<Result<object>> {
    const busy = fail("UNAVAILABLE", "the cluster is starting, switching its NATS servers or stopping; try again");
    const done = this.last.then(() => (this.isOpen && !this.isClosed ? work() : busy));
    this.last = done.catch(() => undefined);
    return done;
  }

  private async request(request: BodyOf<"grow">): Promise<Result<GrowthPlan>> {
    const { site } = this;
    const { access } = site;
    const { path, facts } = site.dataDir;
    if (access === undefined || access.source === "external")
      return fail(
        "NOT_POSSIBLE",
        "this cluster uses external NATS servers: add servers there, and start machines with --nats and --machine",
      );
    const wanted = layoutFor(request, facts, access.servers()[0]?.port ?? 0);
    if (!wanted.ok) return wanted;
    const layout = wanted.value;
    const joinFile = request.machines === undefined ? {} : { joinFile: joinFileIn(path) };
    if (layout === undefined) return ok({ isNeeded: false, bytes: 0, pauseMs: 0, warnings: [] });
    if (layout.network !== undefined && (request.folderKey ?? "") !== (await folderKeyOf(path)))
      return fail(
        "FORBIDDEN",
        "machines receive the cluster's internal passwords: run the command on the cluster's machine, with its --data-dir",
      );
    const isRepeated = facts.nextLayout?.id === layout.id;
    if (facts.nextLayout !== undefined && !isRepeated)
      return fail(
        "NOT_POSSIBLE",
        "the cluster is preparing other servers; to abandon them, run: foreshard grow --cancel",
      );
    // The servers of a cancelled growth may still hold their ports.
    if (!isRepeated) await this.attempt?.ended;
    const found = await this.surveyAtRest(access).catch(messageOf);
    if (typeof found === "string") return fail("UNAVAILABLE", `the cluster cannot be inspected: ${found}; try again`);
    const bytes = streamBytes(found, "stored");
    const problem = isRepeated
      ? undefined
      : (clusterError(found) ?? (await machineError(site.options, site.dataDir, layout, bytes)));
    if (problem !== undefined) return fail("NOT_POSSIBLE", `the cluster cannot grow: ${problem}`);
    if (request.dryRun !== true && !isRepeated) {
      await this.writeJoinFile(layout);
      site.dataDir = await changeFacts(site.dataDir, { nextLayout: layout });
      this.begin();
    }
    const pauseMs = estimatedPauseMs(found, this.service.startMs());
    const warnings = layout.network === undefined ? [] : singleCopyWarnings(found);
    return ok({ isNeeded: true, bytes, pauseMs, warnings, ...joinFile });
  }

  private async writeJoinFile({ id, network }: Layout): Promise<void> {
    if (network === undefined) return;
    const { options, dataDir } = this.site;
    const { clusterId, logGroups, controlPartitions } = dataDir.facts;
    const file: JoinFile = {
      ...{ clusterId, logGroups, controlPartitions, layoutId: id },
      network: { machines: network.machines, port: network.port, routePort: network.routePort },
      hasTls: options.tlsCert !== undefined,
      users: options.users.map(({ user }) => user),
      credentials: unwrap(await loadCredentials(dataDir.path)),
    };
    await writePrivate(joinFileIn(dataDir.path), `${JSON.stringify(file, null, 2)}\n`);
  }

  private async cancel(): Promise<Result<object>> {
    const { attempt, site } = this;
    if (site.dataDir.facts.nextLayout === undefined)
      return fail("NOT_POSSIBLE", "no growth is waiting for its servers");
    attempt?.abort.abort();
    await this.forget();
    // The new servers may still be starting, which takes longer than the caller waits.
    void attempt?.ended.then(() => site.notice("the growth was cancelled"));
    return ok({ cancelled: true });
  }

  private async forget(): Promise<void> {
    this.site.dataDir = await changeFacts(this.site.dataDir, { nextLayout: undefined });
    await rm(joinFileIn(this.site.dataDir.path), { force: true });
  }

  private async run(change: Switch, signal: AbortSignal): Promise<void> {
    const { site, service } = this;
    const onWait = (why: string): void => {
      if (why !== this.waitsFor) site.notice(`growth is waiting: ${why}`);
      this.waitsFor = why;
    };
    const succeeds = (step: Promise<unknown>): Promise<boolean> =>
      step.then(
        () => !signal.aborted,
        (error: unknown) => this.fail(error, signal),
      );
    try {
      const onFailed = (why: string): void =>
        site.dataDir.facts.nextLayout ? onWait(why) : this.watcher.onFailed?.(why);
      if (!(await succeeds(change.prepare(onWait, onFailed)))) return;
      this.isOpen = false;
      site.notice("requests pause while the streams move to the new NATS servers");
      const begunMs = performance.now();
      await service.suspend();
      const isCopied = await succeeds(change.copy());
      if (isCopied) await change.commit();
      const switchedMs = Math.round(performance.now() - begunMs);
      if (this.isClosed) return;
      const resumed = await service.resume();
      if (this.isClosed) return;
      unwrap(resumed);
      this.start();
      this.pausedMs = Math.round(performance.now() - begunMs);
      site.log("info", "growthPauseEnded", { isCopied, switchedMs, pausedMs: this.pausedMs });
      site.notice(
        `the ${isCopied ? "new" : "previous"} NATS servers serve requests, after ${(this.pausedMs / 1000).toFixed(1)} s`,
      );
    } finally {
      await change.discard();
    }
  }

  private async fail(error: unknown, signal: AbortSignal): Promise<false> {
    if (signal.aborted) return false;
    this.failure = messageOf(error);
    this.site.notice(`the growth failed, and nothing was changed: ${this.failure}`);
    // On a full disk the request stays recorded, and the next start tries again.
    await this.forget().catch(() => undefined);
    return false;
  }

  private async state(): Promise<GrowthState> {
    const { access, dataDir } = this.site;
    const { layout, nextLayout } = dataDir.facts;
    if (this.failure !== undefined) return { phase: "failed", detail: this.failure };
    if (nextLayout !== undefined) return { phase: "preparing", detail: this.waitsFor };
    if (layout === undefined || access === undefined) return { phase: "none", detail: "" };
    const detail = this.isOpen ? await this.remaining(access, layout).catch(messageOf) : "the hosts are starting";
    return { phase: detail === "" ? "done" : "spreading", detail, ...(this.pausedMs && { pausedMs: this.pausedMs }) };
  }

  private async remaining(access: EngineAccess, layout: Layout): Promise<string> {
    const found = await this.survey(access);
    const servers = layout.network?.machines.length ?? localServersOf(layout);
    return unspread(found, layout) || unstored(found, await storedCopies(access, servers), this.firstSeqs);
  }

  /** A handover closes a fragment for a moment, which is no reason to reject a request. */
  private async surveyAtRest(access: EngineAccess): Promise<Survey> {
    for (const endMs = performance.now() + handoverMs; ; await sleep(handoverMs / 20)) {
      const found = await this.survey(access);
      if (found.fragments.every(({ serving }) => serving) || performance.now() > endMs) return found;
    }
  }

  private survey(access: EngineAccess): Promise<Survey> {
    return withAccounts({ dataDir: this.site.dataDir.path, access }, survey);
  }
}
