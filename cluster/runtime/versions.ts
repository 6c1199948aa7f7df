// Protocol versions as recorded in JetStream. Each process reports its version in the metadata of its consumers, so a
// reader of the ledger cannot be overlooked even if it reports nothing. The lease stream's metadata holds the lowest
// version that may start.

import { baseClusterVersion, protocolVersion } from "../../src/base/config/versions.js";
import type { VersionSurvey } from "../../src/base/kernel/effect.js";
import { type Fields, fieldsOf } from "../../src/base/kernel/fields.js";
import { streams } from "../../src/base/names/subjects.js";
import { readerOfConsumer } from "../../src/data/legacy/processes.js";
import type { Inbox } from "./inbox.js";
import { callApiLater, numberOf, stringOf } from "./jetstream.js";

export const requiredVersionKey = "cluster-version";

type Readers = NonNullable<VersionSurvey["readers"]>;

/** A host also reports for its supervisor, which is older if the package was replaced while it ran. */
export function readerMetadata(host: string, supervisorVersion = baseClusterVersion): Readonly<Record<string, string>> {
  return { host, "protocol-version": String(protocolVersion), "supervisor-version": String(supervisorVersion) };
}

/** `info`: the reply to STREAM.INFO for the lease stream. */
export function requiredVersionOf(info: Fields | undefined): number {
  return Number(fieldsOf(fieldsOf(info?.config).metadata)[requiredVersionKey]) || 0;
}

export async function surveyVersions(inbox: Inbox, stream: string, timeoutMs: number): Promise<VersionSurvey> {
  // Read the required version first, so that the reader list includes every process that started before it was set.
  const lease = await callApiLater(inbox, `STREAM.INFO.${streams.lease}`, undefined, timeoutMs);
  const readers = await listReaders(inbox, stream, timeoutMs);
  return { readers, requiredVersion: lease.kind === "ok" ? requiredVersionOf(lease.body) : 0 };
}

async function listReaders(inbox: Inbox, stream: string, timeoutMs: number): Promise<Readers | undefined> {
  const all: unknown[] = [];
  for (;;) {
    const page = await callApiLater(inbox, `CONSUMER.LIST.${stream}`, { offset: all.length }, timeoutMs);
    if (page.kind !== "ok") return undefined;
    const { consumers, missing, total } = page.body;
    // A complete list contains at least the caller's own consumer.
    if (!Array.isArray(consumers) || consumers.length === 0) return undefined;
    if (Array.isArray(missing) && missing.length > 0) return undefined;
    if (all.push(...consumers) >= numberOf(total)) return all.flatMap((info) => readersOf(fieldsOf(info)));
  }
}

function readersOf(consumer: Fields): Readers {
  const config = fieldsOf(consumer.config);
  // Consumers that were not created by `tail.ts` belong to an operator's tools.
  if (!stringOf(config.deliver_subject).includes(".tail.")) return [];
  const metadata = fieldsOf(config.metadata);
  const version = Number(metadata["protocol-version"]);
  if (!Number.isInteger(version)) return [readerOfConsumer(stringOf(consumer.name))];
  const name = stringOf(metadata.host);
  const supervisor = { name: `the supervisor of ${name}`, version: Number(metadata["supervisor-version"]) };
  return supervisor.version < version ? [{ name, version }, supervisor] : [{ name, version }];
}
