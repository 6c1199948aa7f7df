// Compares the limits of an external NATS account with what the cluster needs, before any stream is created.

import { logTuning } from "../../actors/leader/tuning.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { streams } from "../../src/base/names/subjects.js";
import { type Account, readAccount } from "../nats-server/account.js";
import type { Inbox } from "../runtime/inbox.js";
import { numberOf } from "../runtime/jetstream.js";
import { initialStreams, loadBytes, type StreamsOptions, streamInfo } from "../runtime/streams.js";
import type { StartOptions } from "./options.js";

interface Needs {
  readonly missingStreams: number;
  /** Number of hosts on this machine. Each has one consumer on the ledger stream. */
  readonly hosts: number;
  /** Consumers that belong to other machines or were left by an earlier run. The latter expire after half a minute. */
  readonly otherConsumers: number;
  readonly storageBytes: number;
}

const MiB = 1024 * 1024;

/** Fails if the cluster cannot work in this account. Otherwise returns warnings about limits that it may reach. */
export async function checkAccount(
  inbox: Inbox,
  layout: StreamsOptions,
  options: StartOptions,
): Promise<Result<string[]>> {
  const account = await readAccount(inbox, layout.replicas);
  if (account === undefined) return ok(["the limits of the NATS account are not checked: JetStream did not answer"]);
  const names = initialStreams(layout).map(({ name }) => name);
  const infos = await Promise.all(names.map((name) => streamInfo(inbox, name)));
  const ledger = infos[names.indexOf(streams.ledger(0))];
  const needs: Needs = {
    missingStreams: infos.filter((info) => info.ok && info.value === undefined).length,
    hosts: options.nodes + options.routers + options.control + options.forecasters,
    otherConsumers: ledger?.ok === true ? numberOf(fieldsOf(ledger.value?.state).consumer_count) : 0,
    // Trimming lags behind the writes, so the log needs more than it retains.
    storageBytes: loadBytes + (options.logRetention?.bytes ?? 0) + 2 * layout.logGroups * logTuning.retainBytes,
  };
  const errors = errorsOf(account, needs);
  if (errors.length > 0) return fail("ENGINE", `the NATS account is too limited: ${errors.join("; ")}`);
  return ok(warningsOf(account, needs));
}

function errorsOf(account: Account, { missingStreams, hosts }: Needs): string[] {
  const { maxStreams = Infinity, maxConsumers = Infinity } = account;
  const total = account.streams + missingStreams;
  const errors: string[] = [];
  if (missingStreams > 0 && account.requiresMaxBytes)
    errors.push("the cluster trims its streams itself and sets no byte limit, so turn max_bytes_required off");
  if (missingStreams > 0 && total > maxStreams)
    errors.push(`raise max_streams from ${maxStreams} to ${total}, or use fewer --log-groups in a new data folder`);
  if (hosts > maxConsumers)
    errors.push(`raise max_consumers from ${maxConsumers} to ${2 * hosts}, two for each of the ${hosts} processes`);
  return errors;
}

function warningsOf({ maxStorageBytes = Infinity, maxConsumers = Infinity }: Account, needs: Needs): string[] {
  const consumers = needs.hosts + needs.otherConsumers;
  const warnings: string[] = [];
  if (maxStorageBytes < needs.storageBytes)
    warnings.push(
      `the NATS account may store ${Math.round(maxStorageBytes / MiB)} MiB per stream copy, and the cluster may need ` +
        `${Math.ceil(needs.storageBytes / MiB)} MiB: raise max_file, or writes will fail with LOG_FULL at the limit`,
    );
  if (consumers >= maxConsumers)
    warnings.push(
      `the NATS account allows ${maxConsumers} consumers per stream, and this start brings them to ${consumers}: ` +
        "raise max_consumers to twice the number of processes, because a process without a consumer cannot serve",
    );
  return warnings;
}
