// Defines the cluster's streams, creates missing ones, and rejects existing ones with a different configuration.
// - Streams are not expired or purged by subject, so a subject keeps its last record and its fence never regresses.
// - A full stream rejects new messages instead of dropping old ones.
// - An existing stream is never deleted; only its byte and age limits and `republish` are updated.
// - The load stream is an exception: it drops its oldest samples by age and size.
// - The audit and history streams deny purges and deletes; they drop their oldest messages beyond a fixed count.

import { setTimeout as pause } from "node:timers/promises";
import { limits } from "../../src/base/config/limits.js";
import { type Fault, fail, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import { snapshotPartsKept } from "../../src/control/ledger/capacity.js";
import { withoutNotice } from "../../src/data/legacy/processes.js";
import { rollupsKept } from "../../src/prediction/load/rollup.js";
import type { Inbox } from "./inbox.js";
import { type ApiError, callApiLater, jsErrors, nsPerMs } from "./jetstream.js";
import { republishOf } from "./stored-copies.js";
import { updatedConfig } from "./stream-identity.js";

export interface StreamsOptions {
  readonly partitions: number;
  readonly logGroups: number;
  /** How many log streams `ensureStreams` creates; absent: all. */
  readonly initialLogGroups?: number | undefined;
  /** Replica count of new streams; existing streams are unchanged. */
  readonly replicas: number;
  /** Size limit of each log stream; by default only the server's limit applies. */
  readonly maxLogBytes?: number;
  /** How long load samples are kept; absent: 30 days. */
  readonly loadHistoryDays?: number;
  /** Recorded in a new lease stream as the owner of the cluster. */
  readonly clusterId?: string;
  /** Whether the caller may recreate lost metadata streams (see `restorableStream`). */
  readonly restoresMetadata?: boolean;
}

export interface StreamSpec {
  readonly name: string;
  readonly subjects: readonly string[];
  /** -1 means unlimited. */
  readonly maxPerSubject: number;
  readonly maxBytes: number;
  /** If set, messages expire at this age, and a full stream drops its oldest. */
  readonly maxAgeMs?: number;
  /** If set, purging is denied and only this many recent messages are kept. */
  readonly keptMessages?: number;
  /** Stream metadata, set at creation. */
  readonly metadata?: Readonly<Record<string, string>>;
}

export const clusterIdKey = "cluster-id";

const duplicateWindowNs = 120_000_000_000;
const maxMessageBytes = limits.messageBytes;
const callTimeoutMs = 5000;
const maxAttempts = 20;
const pauseMs = 250;

export function wantedStreams(options: StreamsOptions): readonly StreamSpec[] {
  const partitions = Array.from({ length: options.partitions }, (_, partition) => partition);
  const groups = Array.from({ length: options.logGroups }, (_, group) => group);
  return [
    leaseStream(options),
    ...partitions.flatMap((partition) => [
      { name: streams.ledger(partition), subjects: [subjects.ledger(partition)], maxPerSubject: -1, maxBytes: -1 },
      {
        name: streams.snapshot(partition),
        subjects: [subjects.snapshot(partition)],
        maxPerSubject: snapshotPartsKept,
        maxBytes: -1,
      },
    ]),
    loadStream(options.loadHistoryDays ?? loadHistoryDays),
    { name: streams.audit, subjects: [subjects.audit], maxPerSubject: -1, maxBytes: -1, keptMessages: auditKept },
    ...groups.map((group) => logStream(group, options.maxLogBytes)),
  ];
}

/** The streams without which a cluster does not start. Leaders create the other log streams. */
export function initialStreams(options: StreamsOptions): readonly StreamSpec[] {
  return wantedStreams({ ...options, logGroups: options.initialLogGroups ?? options.logGroups });
}

/** Not among `wantedStreams`, because a cluster runs without it if its account allows no further stream. */
export const historyStream: StreamSpec = {
  name: streams.history,
  subjects: [subjects.history],
  maxPerSubject: -1,
  maxBytes: -1,
  keptMessages: rollupsKept,
};

/** Created when the first user is added. Each record holds all users (`logins/store.ts`). */
export const loginsStream: StreamSpec = {
  name: streams.logins,
  subjects: [subjects.logins],
  maxPerSubject: 8,
  maxBytes: -1,
};

/** Maximum audit entries retained, of about 400 bytes each. */
const auditKept = 1_000_000;
const loadHistoryDays = 30;
const dayMs = 86_400_000;
/** Storage that the server reserves for the load stream; reduced as far as `minLoadBytes` if space is short. */
export const loadBytes = 1024 * 1024 * 1024;
const minLoadBytes = 8 * 1024 * 1024;

function loadStream(days: number): StreamSpec {
  return {
    name: streams.load,
    subjects: [subjects.loads],
    maxPerSubject: -1,
    maxBytes: loadBytes,
    maxAgeMs: days * dayMs,
  };
}

const logPrefix = streams.log(0).slice(0, -1);

function logStream(group: number, maxLogBytes: number | undefined): StreamSpec {
  return {
    name: streams.log(group),
    subjects: [subjects.logs(group)],
    maxPerSubject: -1,
    maxBytes: maxLogBytes ?? -1,
  };
}

/**
 * Checks that the cluster on these servers has the same number of control partitions and log groups. The creator of the
 * lease stream records both in its metadata. A stream without them (older or created externally) is accepted.
 */
export async function checkClusterLayout(inbox: Inbox, options: StreamsOptions): Promise<Result<void>> {
  const made = await ensureStream(inbox, leaseStream(options), options.replicas);
  if (!made.ok) return made;
  const info = await streamInfo(inbox, streams.lease);
  if (!info.ok) return info;
  const recorded = fieldsOf(fieldsOf(info.value?.config).metadata);
  for (const [option, count] of Object.entries(shapeOf(options))) {
    const stored = withoutNotice(String(recorded[option] ?? count));
    if (stored !== count)
      return fail(
        "CONFIG",
        `the cluster on these NATS servers was made with --${option} ${stored}, not ${count}: start with that in a new data folder`,
      );
  }
  return ok(undefined);
}

/** The stream's `config` and `state`; undefined if it does not exist. Retries while JetStream has no leader. */
export async function streamInfo(inbox: Inbox, name: string): Promise<Result<Fields | undefined>> {
  for (let tries = 1; ; tries++) {
    const info = await callApiLater(inbox, `STREAM.INFO.${name}`, undefined, callTimeoutMs);
    if (info.kind === "ok") return ok(info.body);
    if (info.kind === "error" && info.error.errCode === jsErrors.streamNotFound) return ok(undefined);
    const why = info.kind === "error" ? info.error.words : "JetStream did not answer";
    if (tries === maxAttempts) return fail("ENGINE", failureMessage(name, why));
    await pause(pauseMs);
  }
}

/** Stream metadata can hold only strings. */
function shapeOf({ partitions, logGroups }: StreamsOptions): Readonly<Record<string, string>> {
  return { "control-partitions": String(partitions), "log-groups": String(logGroups) };
}

function leaseStream(options: StreamsOptions): StreamSpec {
  return {
    name: streams.lease,
    subjects: [subjects.leases],
    maxPerSubject: 1,
    maxBytes: -1,
    metadata: {
      ...shapeOf(options),
      ...(options.clusterId === undefined ? {} : { [clusterIdKey]: options.clusterId }),
    },
  };
}

/** Creates the missing initial streams and checks all existing ones. Safe to call concurrently. */
export async function ensureStreams(inbox: Inbox, options: StreamsOptions): Promise<Result<readonly string[]>> {
  const made: string[] = [];
  const initial = new Set(initialStreams(options).map(({ name }) => name));
  const results = await Promise.all(
    wantedStreams(options).map(async (spec) => {
      const info = initial.has(spec.name) ? undefined : await streamInfo(inbox, spec.name);
      if (info !== undefined && (!info.ok || info.value === undefined)) return info;
      const result = await ensureStream(inbox, spec, options.replicas);
      if (result.ok && result.value === "made") made.push(spec.name);
      return result;
    }),
  );
  const failed = results.find((result) => !result.ok);
  return failed !== undefined && !failed.ok ? failed : ok(made);
}

/**
 * Returns the spec of a lost stream if it may be recreated. Log streams, which replicas refill, and the load and
 * history streams always qualify. Metadata streams need `restoresMetadata`: a leader continues from its view and the
 * snapshots, but any other process would mistake an empty ledger for a new cluster.
 */
export function restorableStream(name: string, options: StreamsOptions): StreamSpec | undefined {
  if (name === streams.history) return historyStream;
  const spec = wantedStreams(options).find((wanted) => wanted.name === name);
  const always = spec?.name.startsWith(logPrefix) === true || name === streams.load;
  return options.restoresMetadata === true || always ? spec : undefined;
}

/** Creates a stream, or checks it if it exists. */
export async function ensureStream(
  inbox: Inbox,
  spec: StreamSpec,
  replicas: number,
): Promise<Result<"made" | "found">> {
  let why = "JetStream did not answer";
  for (let tries = 0; tries < maxAttempts; tries++) {
    if (tries > 0) await pause(pauseMs);
    const info = await callApiLater(inbox, `STREAM.INFO.${spec.name}`, undefined, callTimeoutMs);
    if (info.kind === "ok") {
      const reconciled = await reconcile(inbox, spec, info.body);
      if (reconciled !== undefined) return reconciled;
      continue;
    }
    if (info.kind === "error" && info.error.errCode !== jsErrors.streamNotFound) why = info.error.words;
    if (info.kind !== "error" || info.error.errCode !== jsErrors.streamNotFound) continue;
    const created = await callApiLater(
      inbox,
      `STREAM.CREATE.${spec.name}`,
      streamConfig(spec, replicas),
      callTimeoutMs,
    );
    if (created.kind === "ok") return ok("made");
    if (created.kind === "error") {
      why = created.error.words;
      const smaller = smallerThan(spec, created.error);
      if (smaller !== undefined) return ensureStream(inbox, smaller, replicas);
      if (!isTransient(created.error.errCode, created.error.code))
        return fail("ENGINE", failureMessage(spec.name, why));
    }
  }
  return fail("ENGINE", failureMessage(spec.name, why));
}

/** Shrinks the load stream after the server has reported insufficient storage. */
function smallerThan(spec: StreamSpec, error: ApiError): StreamSpec | undefined {
  if (spec.maxAgeMs === undefined || !lacksRoom(error) || spec.maxBytes <= minLoadBytes) return undefined;
  return { ...spec, maxBytes: Math.max(minLoadBytes, Math.floor(spec.maxBytes / 4)) };
}

/** A clustered server reports insufficient storage only in the error text. */
export function lacksRoom({ errCode, words }: Pick<ApiError, "errCode" | "words">): boolean {
  if (errCode === jsErrors.noSuitablePeers) return words.includes("insufficient storage");
  return (
    errCode === jsErrors.streamBytesLimit ||
    errCode === jsErrors.storageResources ||
    errCode === jsErrors.insufficientResources
  );
}

/** Whether the error is transient: a concurrent creation, no JetStream leader, or servers still missing. */
export function isTransient(errCode: number, code: number): boolean {
  return errCode === jsErrors.streamNameInUse || errCode === jsErrors.noSuitablePeers || code === 503;
}

function failureMessage(stream: string, why: string): string {
  const fewer = /peers|replicas/.test(why) ? ", or choose fewer copies with --stream-copies" : "";
  return `the stream ${stream} cannot be created or read: ${why}; check that JetStream is enabled for this account and has free storage${fewer}`;
}

function streamConfig(spec: StreamSpec, replicas: number): Fields {
  return {
    name: spec.name,
    subjects: spec.subjects,
    num_replicas: replicas,
    retention: "limits",
    storage: "file",
    discard: spec.maxAgeMs === undefined && spec.keptMessages === undefined ? "new" : "old",
    compression: "none",
    max_consumers: -1,
    max_msgs: spec.keptMessages ?? -1,
    max_msgs_per_subject: spec.maxPerSubject,
    max_bytes: spec.maxBytes,
    max_age: (spec.maxAgeMs ?? 0) * nsPerMs,
    max_msg_size: maxMessageBytes,
    duplicate_window: duplicateWindowNs,
    deny_delete: true,
    deny_purge: spec.keptMessages !== undefined,
    allow_rollup_hdrs: false,
    allow_direct: false,
    ...republishing(spec),
    ...(spec.metadata === undefined ? {} : { metadata: spec.metadata }),
  };
}

/** Writers that fence their appends also confirm them (`stored-copies.ts`). */
export function republishing({ name, subjects: [subject] }: StreamSpec): Fields | undefined {
  const isFenced = name !== streams.load && name !== streams.audit;
  return isFenced && subject !== undefined ? { republish: republishOf(subject) } : undefined;
}

/** Settings that an existing stream must match. The replica count may differ, and the byte limit is updated. */
const checked = [
  "subjects",
  "retention",
  "storage",
  "discard",
  "compression",
  "max_msgs",
  "max_msgs_per_subject",
  "max_age",
  "max_msg_size",
  "deny_delete",
  "deny_purge",
] as const;

function mayDiffer(spec: StreamSpec, name: string): boolean {
  return spec.maxAgeMs !== undefined && name === "max_age";
}

function configMismatch(spec: StreamSpec, found: Fields): Fault | undefined {
  const wanted = streamConfig(spec, 1);
  const wrong = checked.find(
    (name) => !mayDiffer(spec, name) && JSON.stringify(found[name] ?? false) !== JSON.stringify(wanted[name]),
  );
  if (wrong === undefined) return undefined;
  return fault(
    "ENGINE",
    `the stream ${spec.name} exists with ${wrong} = ${JSON.stringify(found[wrong])}, expected ${JSON.stringify(wanted[wrong])}; it was created by another application or modified manually`,
    { stream: spec.name, field: wrong },
  );
}

/** Returns undefined if the update got no reply. */
async function reconcile(inbox: Inbox, spec: StreamSpec, info: Fields): Promise<Result<"found"> | undefined> {
  const found = fieldsOf(info.config);
  const mismatch = configMismatch(spec, found);
  if (mismatch !== undefined) return { ok: false, fault: mismatch };
  const limits = changed(spec, found);
  // A lease must not depend on reads, which fail while JetStream elects its leader. See also `stream-upgrade.ts`.
  const added = spec.name === streams.lease && found.republish === undefined ? republishing(spec) : undefined;
  if (limits === undefined && added === undefined) return ok("found");
  const updated = updatedConfig(info, { ...limits, ...added });
  const answer = await callApiLater(inbox, `STREAM.UPDATE.${spec.name}`, updated, callTimeoutMs);
  // Appends work without `republish`, only more slowly.
  if (limits === undefined) return ok("found");
  if (answer.kind === "error") return fail("ENGINE", failureMessage(spec.name, answer.error.words));
  return answer.kind === "ok" ? ok("found") : undefined;
}

/** The limits to update. The load stream keeps the size negotiated at creation; only its age limit changes. */
function changed(spec: StreamSpec, found: Fields): Fields | undefined {
  if (spec.maxAgeMs === undefined) return found.max_bytes === spec.maxBytes ? undefined : { max_bytes: spec.maxBytes };
  const maxAge = spec.maxAgeMs * nsPerMs;
  return found.max_age === maxAge ? undefined : { max_age: maxAge };
}
