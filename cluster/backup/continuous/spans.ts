// Keeps the spans of the catalog in step with the sources and with the definitions of their tables.

import { isDeepStrictEqual } from "node:util";
import type { Client } from "../../client/index.js";
import type { Definition } from "../manifest.js";
import { definitionOf } from "../settings.js";
import type { Catalog, Span } from "./catalog.js";
import type { Source } from "./journals.js";

/** The list of tables does not show that a unique index was refused, so such tables are described again. */
const describeEveryMs = 60_000;

/** Each definition is part of every catalog, and splits and merges can add them all the time. */
const maxLayouts = 4;

export class Spans {
  private readonly described = new WeakMap<Source, string>();

  constructor(
    private readonly client: Client,
    private readonly catalog: Catalog,
  ) {}

  open(): ReadonlyMap<number, Span> {
    return new Map(this.catalog.spans.filter(({ end }) => end === undefined).map((span) => [span.source, span]));
  }

  /** Call after a pass that ended at `passMs`, with the sources that are backed up. Changes nothing if it throws. */
  async update(sources: readonly Source[], passMs: number, hasUpdates = false): Promise<void> {
    const changed = new Map<Source, Definition>();
    const open = this.open();
    for (const source of sources) {
      if (source.stalledMs !== undefined && open.has(source.source)) continue;
      if (this.described.get(source) !== summaryOf(source, passMs))
        changed.set(source, await definitionOf(this.client, source.name, source.info));
    }
    for (const [source, definition] of changed) {
      const { definitions } = open.get(source.source) ?? this.begin(source, passMs, hasUpdates);
      if (!isDeepStrictEqual(definitions.at(-1)?.definition, definition))
        definitions.push({ fromMs: passMs, definition });
      thinLayouts(definitions);
      if (isCurrent(definition, source)) this.described.set(source, summaryOf(source, passMs));
    }
    const current = new Set(sources.map(({ source }) => source));
    for (const span of open.values()) if (!current.has(span.source)) this.end(span, passMs);
  }

  /**
   * Call before a checkpoint advances the catalog to `untilMs`. `late` sources may lack earlier changes, and `undated`
   * ones have received such changes with unreliable times, all before `datedFromMs`.
   */
  markLate(late: ReadonlySet<number>, undated: ReadonlySet<number>, untilMs: number, datedFromMs: number): void {
    const { coveredMs } = this.catalog;
    for (const [source, span] of this.open()) {
      if (late.has(source)) span.lateFromMs ??= Math.max(coveredMs, span.beganMs);
      if (undated.has(source)) addGap(span, datedFromMs);
      if (!late.has(source) && untilMs >= coveredMs) span.lateFromMs = undefined;
    }
  }

  private begin(
    { name: table, source, origin, createdMs, wasLoaded }: Source,
    passMs: number,
    hasUpdates: boolean,
  ): Span {
    const { coveredMs, spans } = this.catalog;
    const freeMs = spans.findLast((span) => span.table === table)?.end?.atMs ?? 0;
    const beganMs = Math.max(coveredMs, freeMs, origin === "created" ? Math.min(createdMs ?? passMs, passMs) : 0);
    const bases =
      origin === "created" ? [{ fromMs: beganMs, folder: null, files: [], ...(hasUpdates && { hasUpdates }) }] : [];
    const span = {
      table,
      source,
      origin,
      beganMs,
      lastLsn: 0,
      definitions: [],
      bases,
      changes: [],
      ...(wasLoaded && { wasLoaded }),
    };
    spans.push(span);
    return span;
  }

  private end(span: Span, passMs: number): void {
    const { coveredMs, spans } = this.catalog;
    const next = spans.find((other) => other !== span && other.table === span.table && other.end === undefined);
    span.end = { coveredMs: span.lateFromMs ?? coveredMs, atMs: next?.beganMs ?? passMs };
    if (next?.origin === "gap") addGap(span, span.end.atMs + 1);
    span.lateFromMs = undefined;
  }
}

/** Excludes the times since the table became late. */
function addGap(span: Span, toMs: number): void {
  const { lateFromMs: fromMs, gaps = [] } = span;
  if (fromMs !== undefined) span.gaps = [...gaps.filter((gap) => gap.fromMs !== fromMs), { fromMs, toMs }];
}

function summaryOf({ info }: Source, passMs: number): string {
  const hasUnique = info?.indexes?.some(({ unique }) => unique !== null) === true;
  return JSON.stringify([{ ...info, serving: 0 }, hasUnique && Math.floor(passMs / describeEveryMs)]);
}

/** The list of tables is up to date, but the router that describes one may lag. */
function isCurrent(definition: Definition, { info }: Source): boolean {
  if (info === undefined) return true;
  // A unique index that was refused is listed, but is not part of the definition.
  const isDefined = (name: string): boolean => definition.indexes?.some((index) => index.name === name) === true;
  const listed = info.indexes?.filter(({ name, unique }) => unique === null || isDefined(name)) ?? [];
  const [expected, found] = [listed, definition.indexes ?? []].map((indexes) => indexes.map(({ name }) => name).join());
  const settings = ["ttlMs", "tenantKey", "replicas", "schema", "partitionSplits", "fragments"] as const;
  return expected === found && settings.every((name) => isDeepStrictEqual(definition[name], info[name]));
}

/** Of the earlier definitions that changed only the layout, removes the one that lasted least if there are too many. */
function thinLayouts(definitions: Span["definitions"]): void {
  if (definitions.length <= maxLayouts) return;
  const layouts = definitions.flatMap(({ fromMs, definition }, at) => {
    const toMs = definitions[at + 1]?.fromMs;
    return toMs !== undefined && differOnlyInLayout(definitions[at - 1]?.definition, definition)
      ? { at, lastedMs: toMs - fromMs }
      : [];
  });
  const [briefest] = layouts.sort((a, b) => a.lastedMs - b.lastedMs);
  if (briefest !== undefined && layouts.length > maxLayouts) definitions.splice(briefest.at, 1);
}

function differOnlyInLayout(before: Definition | undefined, now: Definition): boolean {
  const withoutLayout = (definition: Definition | undefined) => ({ ...definition, fragments: 0, splitAt: "" });
  return isDeepStrictEqual(withoutLayout(before), withoutLayout(now));
}
