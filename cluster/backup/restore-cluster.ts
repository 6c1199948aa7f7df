// Restores what belongs to no table: the planner's settings, the load history, and last the logins, which let
// applications in. Every step may be repeated.
// These parts are always the latest in the backup, so a restore as of an earlier time revives no revoked credential.

import * as z from "zod";
import { freeMode } from "../../src/base/config/policy-change.js";
import { decodeRollup, encodeRollup, rollupPageBytes } from "../../src/prediction/load/rollup.js";
import { withRetries } from "../bulk/retry.js";
import { type Client, FaultError, type SavedLogins } from "../client/index.js";
import { clusterFileNames, type Planning, planningSchema, readClusterFile, rollupsSchema } from "./cluster/files.js";
import { readLayout, rollupMover } from "./cluster/layout.js";
import { readCatalog } from "./continuous/catalog.js";
import { type ClusterFiles, readBackup } from "./manifest.js";

/** Each count is absent if the backup lacks that part. */
export interface RestoredSettings {
  readonly users?: number;
  readonly revocations?: number;
  readonly policy?: boolean;
  readonly calendarDays?: number;
  readonly profiles?: number;
  readonly loadHistoryHours?: number;
}

type Note = (text: string) => void;

/** The cluster validates the rest. */
const loginsSchema = z.custom<SavedLogins>((saved) => typeof Object(saved).revision === "string");
const rollupsPerRequest = 50;
const maxAttempts = 5;

/** Throws if one of the files is damaged. Returns undefined for a backup that has only tables. */
export function checkClusterFiles(folder: string): Promise<ClusterFiles | undefined> {
  return withLatestFiles(folder, async (files) => {
    if (files?.logins !== undefined) await readClusterFile(folder, files.logins, loginsSchema, files);
    if (files?.planning !== undefined) await readClusterFile(folder, files.planning, planningSchema, files);
    for (const name of files?.loadHistory?.files ?? []) await readClusterFile(folder, name, rollupsSchema, files);
    return files;
  });
}

/** Repeats `work` if a running backup has replaced a file meanwhile. */
async function withLatestFiles<T>(folder: string, work: (files: ClusterFiles | undefined) => Promise<T>): Promise<T> {
  const listed = async () => ((await readCatalog(folder)) ?? (await readBackup(folder)).manifest).cluster;
  for (let attempt = 1; ; attempt++) {
    const files = await listed();
    try {
      return await work(files);
    } catch (error) {
      const kept = clusterFileNames(await listed());
      if (attempt >= maxAttempts || clusterFileNames(files).every((name) => kept.includes(name))) throw error;
    }
  }
}

export function missingParts(files: ClusterFiles): string[] {
  const parts = [
    [files.logins, "logins; add the users and issue the tenant credentials again"],
    [files.planning, "planner settings; set the policy, the calendar and the profiles again"],
    [files.planning && files.loadHistory, "load history, so forecasts start afresh"],
  ] as const;
  return parts.flatMap(([saved, what]) => (saved === undefined ? `this backup has no ${what}` : []));
}

export function restoreCluster(client: Client, folder: string, note: Note): Promise<RestoredSettings> {
  return withLatestFiles(folder, async (files = {}) => {
    const logins = files.logins && (await readClusterFile(folder, files.logins, loginsSchema, files));
    const planning = files.planning && (await readClusterFile(folder, files.planning, planningSchema, files));
    const history = files.loadHistory?.files;
    return {
      ...(planning && (await restorePlanning(client, planning, note))),
      ...(planning && history && { loadHistoryHours: await restoreLoadHistory(client, folder, files, planning, note) }),
      ...(logins && (await restoreLogins(client, logins, note))),
    };
  });
}

async function restoreLogins({ admin }: Client, saved: SavedLogins, note: Note): Promise<RestoredSettings> {
  const { users, skipped, revocations } = await withRetries(() => admin.importLogins(saved));
  for (const { user, why } of skipped) note(`user ${user} is left out: ${why}`);
  return { users: users.length, revocations };
}

async function restorePlanning({ admin }: Client, saved: Planning, note: Note): Promise<RestoredSettings> {
  const { policy, calendar } = saved;
  const fields = { ...policy?.fields, ...(policy?.isFree === true && { mode: freeMode }) };
  const hasPolicy = policy !== undefined && (await accepted("the policy", () => admin.setPolicy(fields), note));
  const hasCalendar = calendar !== null && (await accepted("the calendar", () => admin.setCalendar(calendar), note));
  let profiles = 0;
  for (const profile of saved.profiles)
    if (await accepted(`profile ${profile.name}`, () => admin.planning("importProfile", { profile }), note)) profiles++;
  return { policy: hasPolicy, calendarDays: hasCalendar ? calendar.days.length : 0, profiles };
}

/** Returns the number of roll-ups. */
async function restoreLoadHistory(
  client: Client,
  folder: string,
  files: ClusterFiles,
  planning: Planning,
  note: Note,
): Promise<number> {
  const move = rollupMover(planning, await withRetries(() => readLayout(client)));
  const send = (op: "importLoadHistory" | "rereadLoadHistory", body?: object): Promise<boolean> =>
    accepted("the load history", () => client.admin.planning(op, body), note);
  const hours = new Set<number>();
  for (const name of files.loadHistory?.files ?? []) {
    const saved = await readClusterFile(folder, name, rollupsSchema, files);
    while (saved.length > 0) {
      const rollups: string[] = [];
      for (let bytes = 0; saved.length > 0 && bytes < rollupPageBytes && rollups.length < rollupsPerRequest;) {
        const rollup = decodeRollup(Buffer.from(saved.shift() ?? "", "base64"));
        if (!rollup.ok) continue;
        const moved = Buffer.from(encodeRollup(move(rollup.value)));
        rollups.push(moved.toString("base64"));
        bytes += moved.length;
        hours.add(rollup.value.first * rollup.value.slotMs);
      }
      if (!(await send("importLoadHistory", { rollups }))) return 0;
    }
  }
  return hours.size > 0 && (await send("rereadLoadHistory")) ? hours.size : 0;
}

/** A setting that does not suit the new cluster must not keep the logins from being restored. */
async function accepted(what: string, request: () => Promise<unknown>, note: Note): Promise<boolean> {
  try {
    await withRetries(request);
    return true;
  } catch (error) {
    if (!(error instanceof FaultError) || error.retry !== "no" || error.code === "FORBIDDEN") throw error;
    note(`${what} is left out: ${error.message}`);
    return false;
  }
}
