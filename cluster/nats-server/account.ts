// Reads the JetStream limits and usage of the NATS account that the cluster runs in.

import { fieldsOf } from "../../src/base/kernel/fields.js";
import type { Inbox } from "../runtime/inbox.js";
import { callApiLater, numberOf } from "../runtime/jetstream.js";

/** An undefined limit means unlimited. Bytes are those of one stream copy. */
export interface Account {
  readonly storageBytes: number;
  readonly maxStorageBytes: number | undefined;
  readonly streams: number;
  readonly maxStreams: number | undefined;
  /** Applies to each stream separately. */
  readonly maxConsumers: number | undefined;
  readonly requiresMaxBytes: boolean;
}

const timeoutMs = 2_000;

/** Undefined if JetStream does not answer. */
export async function readAccount(inbox: Inbox, copies: number): Promise<Account | undefined> {
  const answer = await callApiLater(inbox, "INFO", undefined, timeoutMs);
  return answer.kind === "ok" ? decodeAccount(answer.body, copies) : undefined;
}

/**
 * Decodes an account's limits and usage. Account-wide limits count the bytes of all stream replicas; tiered limits (one
 * tier per replica count) count those of a single replica.
 */
export function decodeAccount(info: unknown, copies: number): Account {
  const tier = fieldsOf(fieldsOf(info).tiers)[`R${copies}`];
  const usage = fieldsOf(tier ?? info);
  const limits = fieldsOf(usage.limits);
  return {
    storageBytes: numberOf(usage.storage) / copies,
    maxStorageBytes: limitOf(numberOf(limits.max_storage) / (tier === undefined ? copies : 1)),
    streams: numberOf(usage.streams),
    maxStreams: limitOf(limits.max_streams),
    maxConsumers: limitOf(limits.max_consumers),
    requiresMaxBytes: limits.max_bytes_required === true,
  };
}

function limitOf(value: unknown): number | undefined {
  return typeof value === "number" && value > 0 ? value : undefined;
}
