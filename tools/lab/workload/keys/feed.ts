// Checks change feeds against the history of writes.
// - No gaps: an acknowledged write that began after the first cursor must appear if a later change in its partition
//   did, or if it completed before the poll that reached the end. Within a record, only a row's last change appears.
// - There are no duplicates, and the changes of a partition are in order.
// - A change with the version of an acknowledged write has that write's fields.

import { limits } from "../../../../src/base/config/limits.js";
import type { CheckResult } from "../verdict.js";
import type { Entry, Key, ScannedRow } from "./history.js";

/** A deletion has no fields. */
export interface FeedChange extends Omit<ScannedRow, "fields"> {
  readonly fields: ScannedRow["fields"] | undefined;
}

/** A chain of polls of one table, each with the cursor of the one before. */
export interface Feed {
  readonly table: string;
  /** When the first cursor was received. */
  readonly fromNs: number;
  /**
   * When the poll that reached the end of the feed on a healthy cluster was sent, or 0 if there was none. Other polls
   * may return stale results.
   */
  toNs: number;
  readonly changes: FeedChange[];
}

export function checkFeeds(history: readonly Entry[], feeds: readonly Feed[], needed = 0): CheckResult {
  const written = writtenIn(history);
  const violations: string[] = [];
  let judged = 0;
  for (const feed of feeds) {
    judged += feed.changes.length;
    violations.push(...orderFaults(feed), ...contentFaults(feed, written), ...gaps(feed, written));
  }
  return { checker: "change feeds", unit: "changes", judged, needed, violations };
}

interface Written {
  readonly id: number;
  readonly key: Key;
  readonly version: number;
  readonly fields: Readonly<Record<string, string>> | undefined;
  /** Only the written fields of the row are known. */
  readonly partly: boolean;
  readonly invokeNs: number;
  readonly returnNs: number;
}

function writtenIn(history: readonly Entry[]): Written[] {
  return history.flatMap(({ id, input, output, ending, invokeNs, returnNs }) => {
    if (input.op !== "write" || output.op !== "versions" || ending !== "ok") return [];
    return input.steps.flatMap(({ key, act, fields }, at) => {
      const version = output.versions[at];
      if (version === undefined || version === 0) return [];
      const after = act === "delete" ? undefined : fields;
      return [{ id, key, version, fields: after, partly: act === "update", invokeNs, returnNs }];
    });
  });
}

function orderFaults({ table, changes }: Feed): string[] {
  const faults: string[] = [];
  const last = new Map<string, number>();
  for (const { key, version } of changes) {
    const partition = partitionOf(key);
    const record = recordOf(version);
    const before = last.get(partition) ?? 0;
    if (record < before) faults.push(`${table}: ${key} of record ${record} came after record ${before}`);
    last.set(partition, Math.max(record, before));
  }
  const shown = new Set<string>();
  for (const { key, version } of changes) {
    const name = `${key} v${version}`;
    if (shown.has(name)) faults.push(`${table}: ${name} was delivered twice`);
    shown.add(name);
  }
  return faults;
}

function contentFaults({ table, changes }: Feed, written: readonly Written[]): string[] {
  const shown = new Map(changes.map((change) => [`${change.key} v${change.version}`, change]));
  return written.flatMap(({ id, key, version, fields, partly }) => {
    const change = shown.get(`${key} v${version}`);
    if (change === undefined) return [];
    const same =
      fields === undefined || change.fields === undefined
        ? fields === change.fields
        : holds(change.fields, fields) && (partly || holds(fields, change.fields));
    return same
      ? []
      : [
          `${table}: ${key} v${version} was delivered as ${JSON.stringify(change.fields)}, which differs from write ${id}`,
        ];
  });
}

function holds(all: Readonly<Record<string, string>>, some: Readonly<Record<string, string>>): boolean {
  return Object.entries(some).every(([name, text]) => all[name] === text);
}

function gaps({ table, fromNs, toNs, changes }: Feed, written: readonly Written[]): string[] {
  const lastOfRecord = new Map<string, number>();
  const lastRecord = new Map<string, number>();
  for (const { key, version } of changes) {
    const partition = partitionOf(key);
    lastRecord.set(partition, Math.max(recordOf(version), lastRecord.get(partition) ?? 0));
    const name = `${key} ${recordOf(version)}`;
    lastOfRecord.set(name, Math.max(version, lastOfRecord.get(name) ?? 0));
  }
  return written.flatMap(({ id, key, version, invokeNs, returnNs }) => {
    if (!key.startsWith(`${table}/`) || invokeNs < fromNs) return [];
    const passed = recordOf(version) < (lastRecord.get(partitionOf(key)) ?? 0);
    if (!passed && returnNs > toNs) return [];
    const shown = lastOfRecord.get(`${key} ${recordOf(version)}`) ?? 0;
    return shown >= version
      ? []
      : [`${table}: write ${id} of ${key} (v${version}) was acknowledged but never delivered`];
  });
}

/** Rows of one partition share a fragment, so their changes are totally ordered. */
function partitionOf(key: Key): string {
  return key.split("/").slice(0, 2).join("/");
}

function recordOf(version: number): number {
  return Math.floor(version / limits.recordWrites);
}
