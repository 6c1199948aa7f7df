// One application thread: sends one request at a time, records the replies, and checks the errors it gets.

import { setTimeout as sleep } from "node:timers/promises";
import type { BatchStep, FaultError } from "../../../cluster/client/index.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { Session } from "./environment.js";
import type { Feature } from "./features.js";
import { type Doc, type Operation, type Read, type Step, stampOf } from "./model.js";
import {
  actionFeatures,
  type CallerOptions,
  isExhausted,
  librarySteps,
  type Request,
  sendStep,
  tableOf,
} from "./request.js";
import { asFault, collect, describeOperation, type Run, readOf, readsOfScan } from "./run.js";
import { keyText, pick, readOnlyTable, type TestTable, throttledTenant } from "./scenario.js";
import { libraryStep } from "./steps.js";
import { type Drawing, FirstUpdate, scanAndWrite, writeAndRead } from "./transaction-requests.js";

/** Errors that depend on the data; the model checks these. */
const dataErrors = ["CONFLICT", "EXISTS", "NOT_FOUND", "NOT_POSSIBLE", "BAD_REQUEST", "BAD_DOCUMENT"];
/** Well within the two minutes for which a request id is remembered. */
const resendForMs = 60_000;
const longDeadlineMs = 20_000;
const declined = new Error("the function declined to write");

export class Caller {
  /** No other caller of the tenant is running, so no row of the tenant is locked. */
  isAlone = false;
  private requests = 0;

  constructor(
    private readonly run: Run,
    readonly options: CallerOptions,
    private readonly random: Random,
    private session: Session,
  ) {}

  async next(): Promise<void> {
    const { run, random, options } = this;
    const action = pick(random, options.actions);
    const open = options.isElection
      ? run.tables.slice(0, 1)
      : (options.tables ?? run.tables).filter(({ isOpen }) => isOpen);
    const spansTables = ["transact", "bulk", "function", "snapshot", "writeAndRead"].includes(action);
    const tables = spansTables ? [pick(random, open), pick(random, open)] : [pick(random, open)];
    const startMs = run.now();
    const deadlineMs = startMs >= run.healthySinceMs ? longDeadlineMs : pick(random, [500, 3000, 3000, longDeadlineMs]);
    const label = `${options.name}-${++this.requests} ${action}`;
    const request: Request = { action, label, tables, startMs, deadlineMs, reads: [], steps: [] };
    await run.using(tables, () =>
      this.perform(request).then(
        () => this.succeeded(request),
        (error: unknown) => this.failed(request, asFault(error)),
      ),
    );
    const exitShare = request.steps.length > 1 ? 0.15 : 0.02;
    if (run.has("clientExit") && options.kind === "library" && random.next() < exitShare) await this.restart(request);
  }

  close(): Promise<void> {
    return this.session.client.close();
  }

  private async restart({ tables, startMs }: Request): Promise<void> {
    const { run, options } = this;
    await this.session.exit();
    this.session = await run.retry(() => run.env.connect(options.kind, options.user));
    run.overlaps.record(
      "clientExit",
      tables.map(({ name }) => name),
      run.since(startMs),
    );
  }

  private perform(request: Request): Promise<void> {
    const { source } = this.options;
    const table = pick(this.random, request.tables);
    switch (request.action) {
      case "get":
      case "getMany":
      case "scan":
        return this.read(request, table);
      case "write":
        return this.write(request, [source.step(table)]);
      case "batch":
        return this.write(request, source.batch(table));
      case "transact":
        return this.write(request, source.several(request.tables, 0.15));
      case "elect":
        return this.write(request, source.elect(table));
      case "bulk":
        return this.write(request, source.bulk(table, request.tables.find((other) => other !== table) ?? table));
      case "function":
      case "snapshot":
        return this.runFunction(request);
      case "scanAndWrite":
      case "writeAndRead":
        return this.runDrawnFunction(request);
      case "updateFirst":
        return this.isForbidden(table)
          ? this.read({ ...request, action: "scan" }, table)
          : this.updateFirst(request, table);
    }
  }

  private async read({ action, label, startMs, deadlineMs }: Request, table: TestTable): Promise<void> {
    const { run, random } = this;
    const { tenant, source } = this.options;
    const handle = this.session.client.table(table.name);
    if (action === "scan") {
      const filter = source.filter();
      const limit = tenant.isBulk ? 1000 : pick(random, [2, 1000]);
      const rows = await collect(handle.scan({ filter, limit, reverse: random.next() < 0.3, deadlineMs }));
      const keys = rows.map(({ key }) => keyText(key));
      const own = new Set(keys.filter((key) => tenant.keys.includes(key)));
      run.expect("model", own.size === keys.length, () => `${label} returned repeated or foreign keys: ${keys}`);
      return run.recordEach(tenant, readsOfScan(tenant, table.id, rows, filter), { label, ...run.since(startMs) });
    }
    const first = pick(random, tenant.keys);
    const keys = action === "get" ? [first] : [first, pick(random, tenant.keys), pick(random, tenant.keys)];
    const rows =
      action === "get"
        ? [await handle.get(table.key(first), { deadlineMs })]
        : await handle.getMany(
            keys.map((key) => table.key(key)),
            { deadlineMs },
          );
    source.versions.set(`${table.name} ${first}`, { version: rows[0]?.version ?? 0, stamp: rows[0]?.doc.stamp });
    const reads = keys.map((key, at) => readOf(table.id, key, rows[at]));
    run.recordEach(tenant, reads, { label, ...run.since(startMs) });
  }

  /** Follows the manual: while the outcome is unknown, sends the write again with the same request id. */
  private async write(request: Request, steps: readonly Step[]): Promise<void> {
    const { run } = this;
    request.steps = steps;
    for (let isUnknown = false; ; await sleep(200)) {
      const sentMs = run.now();
      const error = await this.send(
        sentMs < run.healthySinceMs ? request : { ...request, deadlineMs: longDeadlineMs },
      ).then(() => undefined, asFault);
      if (error === undefined) return this.record(request, "ok");
      isUnknown ||= error.retry === "ask";
      if (!isUnknown || error.code === "FORBIDDEN") throw error;
      for (const table of request.tables) table.unsettledUntilMs = run.now() + run.env.maxDelayMs;
      if (error.retry === "no" || run.now() > request.startMs + resendForMs) {
        // A failed condition is not cached, so a delayed earlier attempt may still be applied afterwards.
        const isFinal = dataErrors.includes(error.code);
        this.record(isFinal ? { ...request, startMs: sentMs } : request, "unknown");
        request.steps = [];
        if (isFinal) return;
        throw error;
      }
      this.checkError({ ...request, startMs: sentMs }, error);
    }
  }

  private send(request: Request): Promise<unknown> {
    const { client } = this.session;
    const steps = librarySteps(request);
    const options = { requestId: request.label.replace(" ", "-"), deadlineMs: request.deadlineMs };
    const [first] = steps;
    if (first !== undefined && request.action === "write") return sendStep(client.table(first.table), first, options);
    if (first === undefined || request.action !== "batch") return client.transact(steps, options);
    return client.table(first.table).batch(
      steps.map(({ table: _, ...step }) => step as BatchStep<Doc>),
      options,
    );
  }

  /**
   * Runs a transaction function that reads with pauses, then writes, throws or returns. The reads of its last run must
   * form a snapshot.
   */
  private async runFunction(request: Request): Promise<void> {
    const { random } = this;
    const { tenant, source, isElection } = this.options;
    const ending = random.next() < 0.25 ? "throw" : request.action === "function" ? "write" : "return";
    const queries = request.tables.map((table) => {
      const filter = request.action === "snapshot" && random.next() < 0.6 ? source.filter() : undefined;
      return {
        table,
        filter: isElection ? { tenant: tenant.name, flag: true } : filter,
        key: pick(random, tenant.keys),
      };
    });
    if (isElection || (queries[0]?.filter !== undefined && random.next() < 0.5)) queries.pop();
    const writable = request.tables.filter((table) => !this.isForbidden(table));
    try {
      await this.session.client.transact(
        async (tx) => {
          const reads: Read[] = [];
          for (const { table, filter, key } of queries) {
            const handle = tx.table(table.name);
            if (reads.length > 0) await sleep(random.next() ** 2 * this.run.env.thinkMs);
            if (filter === undefined) reads.push(readOf(table.id, key, await handle.get(table.key(key))));
            else reads.push(...readsOfScan(tenant, table.id, await handle.scan({ filter, limit: 3 }), filter));
          }
          request.reads = reads;
          if (ending === "throw") throw declined;
          if (ending === "return" || writable.length === 0) return;
          request.steps = source.several(writable).slice(1);
          for (const step of librarySteps(request)) {
            await sendStep(tx.table(step.table), step, {});
            // Sometimes modify the document after the call, as applications that reuse their objects do.
            if ("doc" in step && random.next() < 0.03) Object.assign(step.doc, { reused: true });
          }
        },
        { deadlineMs: request.deadlineMs },
      );
    } catch (error) {
      if (error !== declined) throw error;
    }
    this.record({ ...request, label: `${request.label} (${ending})` }, "ok");
  }

  private async runDrawnFunction(request: Request): Promise<void> {
    const tables = request.tables.filter((table) => !this.isForbidden(table));
    const [table] = tables;
    if (table === undefined) return;
    await this.session.client.transact(
      (tx) => {
        const [reads, steps]: [Read[], Step[]] = [[], []];
        Object.assign(request, { reads, steps });
        const write = (step: Step): Promise<unknown> => {
          steps.push(step);
          const converted = libraryStep(tableOf(request, step), step);
          return sendStep(tx.table(converted.table), converted, {});
        };
        const run = { tx, reads, steps, write };
        return request.action === "scanAndWrite"
          ? scanAndWrite(this.drawing, table, run)
          : writeAndRead(this.drawing, tables, run);
      },
      { deadlineMs: request.deadlineMs },
    );
    this.record(request, "ok");
  }

  /** Resends like `write`. If no reply names the row, any row of the tenant may have been updated. */
  private async updateFirst(request: Request, table: TestTable): Promise<void> {
    const { run } = this;
    const { tenant } = this.options;
    const update = new FirstUpdate(this.drawing, table);
    const options = { filter: update.filter, patch: update.patch, requestId: request.label.replace(" ", "-") };
    const recordUnknown = (startMs: number): void => {
      for (const key of tenant.keys) this.record({ ...request, startMs, steps: [update.stepAt(key)] }, "unknown");
    };
    for (let isUnknown = false; ; await sleep(200)) {
      const sentMs = run.now();
      const deadlineMs = sentMs < run.healthySinceMs ? request.deadlineMs : longDeadlineMs;
      const reply = await this.session.client
        .table(table.name)
        .updateFirst({ ...options, deadlineMs })
        .catch(asFault);
      if (!(reply instanceof Error)) {
        const common = { label: request.label, ...run.since(request.startMs) };
        run.recordEach(tenant, update.unmatched(reply, this.isAlone), common);
        if (reply === null) return isUnknown ? recordUnknown(sentMs) : undefined;
        return this.record(
          { ...request, steps: [update.stepAt(keyText(reply.key))], reads: [update.readOf(reply)] },
          "ok",
        );
      }
      isUnknown ||= reply.retry === "ask";
      if (isUnknown) table.unsettledUntilMs = run.now() + run.env.maxDelayMs;
      if (!isUnknown || reply.retry === "no" || run.now() > request.startMs + resendForMs) {
        if (isUnknown) recordUnknown(request.startMs);
        // While a unique index is being built, a row that has a duplicate cannot be written.
        if (reply.code === "EXISTS" && run.has("unique")) return;
        // The chosen row may be older than the schema.
        if (reply.code === "BAD_DOCUMENT" && run.has("schema")) return;
        throw reply;
      }
      this.checkError({ ...request, startMs: sentMs }, reply);
    }
  }

  private get drawing(): Drawing {
    return { run: this.run, random: this.random, tenant: this.options.tenant, source: this.options.source };
  }

  private record(request: Request, outcome: string): void {
    this.run.record(this.options.tenant, this.operationOf(request, outcome));
  }

  private operationOf({ label, startMs, reads, steps }: Request, outcome: string): Operation {
    const endMs = this.run.now() + (outcome === "unknown" ? this.run.env.maxDelayMs : 0);
    return { label, startMs, endMs, reads, steps, outcome };
  }

  private succeeded(request: Request): void {
    const { run } = this;
    const { action, label, steps, startMs } = request;
    const { user } = this.options;
    this.run.count("ok");
    run.expect("errors", !this.writesForbiddenTable(request), () => `${label} wrote to a table that it may only read`);
    const names = request.tables.map(({ name }) => name);
    const features: (Feature | false | undefined)[] = [
      actionFeatures[action],
      steps.some(({ op }) => op === "change") && "counters",
      user === "restricted" && "roles",
      user === "throttled" && "rateQuota",
      request.tables.some(({ definition }) => definition.tenantKey !== undefined) && "tenants",
    ];
    for (const feature of features) if (feature) run.overlaps.record(feature, names, run.since(startMs));
    const endMs = Math.max(0, ...steps.map(({ ttlMs, expiresAtMs }) => expiresAtMs ?? (ttlMs ? startMs + ttlMs : 0)));
    if (endMs > 0) run.overlaps.record("ttl", names, { startMs, endMs });
  }

  private failed(request: Request, error: FaultError): void {
    const { run } = this;
    this.run.count(error.code);
    run.outages.record(request.tables, error.code, run.since(request.startMs));
    run.env.log(() => `${request.label} failed: ${error.code} ${error.message}`);
    if (error.retry === "ask") {
      if (request.steps.length > 0) this.record(request, "unknown");
      for (const table of request.tables) table.unsettledUntilMs = run.now() + run.env.maxDelayMs;
    } else for (const step of request.steps) run.rejected.set(stampOf(step), `${error.code} ${error.message}`);
    if (request.steps.length > 0 && dataErrors.includes(error.code) && !isExhausted(error))
      this.record({ ...request, reads: [], label: `${request.label} (${error.message})` }, error.code);
    else this.checkError(request, error);
  }

  private checkError(request: Request, error: FaultError): void {
    const operation = this.operationOf(request, `${error.code} (${error.message})`);
    this.run.expect("errors", this.isAllowed(request, error), () => describeOperation(operation));
  }

  private isAllowed(request: Request, error: FaultError): boolean {
    const { user, kind } = this.options;
    if (error.code === "INTERNAL") return false;
    if (error.code === "FORBIDDEN") return this.writesForbiddenTable(request);
    if (error.code === "TOO_LARGE") return request.action === "bulk";
    if (error.code === "OVERLOADED" && (kind === "plain" || user === "throttled")) return true;
    if (error.code === "OVERLOADED" && this.isThrottledTenant()) return true;
    if (this.mayStarve(request, error)) return true;
    const isDisturbed = request.startMs < this.run.healthySinceMs || request.tables.some(({ isOpen }) => !isOpen);
    return isDisturbed && (error.retry !== "no" || error.code === "UNKNOWN_TABLE" || isExhausted(error));
  }

  private isThrottledTenant(): boolean {
    return this.options.tenant.name === throttledTenant && this.run.has("rateQuota") && this.run.has("tenants");
  }

  /** A function that keeps losing gets priority, except in an older cluster or if a rate quota slows down its reads. */
  private mayStarve({ action, startMs, deadlineMs }: Request, error: FaultError): boolean {
    const { run, options } = this;
    const lacksPriority = options.user === "throttled" || this.isThrottledTenant();
    const isLate = run.now() > startMs + deadlineMs * 0.75 && (isExhausted(error) || error.retry !== "no");
    return actionFeatures[action] === "functions" && lacksPriority && !this.isAlone && isLate;
  }

  private isForbidden({ name }: TestTable): boolean {
    return this.options.user === "restricted" && name === readOnlyTable;
  }

  private writesForbiddenTable(request: Request): boolean {
    return request.steps.some((step) => step.op !== "check" && this.isForbidden(tableOf(request, step)));
  }
}
