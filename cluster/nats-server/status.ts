// The supervisor's answer to the `natsStatus` operation, which `foreshard doctor` asks for.

import * as z from "zod";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { streams } from "../../src/base/names/subjects.js";
import { natsLoadSchema } from "../../src/control/nats/balancer.js";
import type { Inbox } from "../runtime/inbox.js";
import { callApiLater, numberOf } from "../runtime/jetstream.js";
import type { EngineAccess } from "./access.js";
import { readAccount } from "./account.js";

const accountSchema = z.object({
  storageBytes: z.number(),
  maxStorageBytes: z.number().nullable(),
  consumers: z.number(),
  maxConsumers: z.number().nullable(),
});
export const natsStatusSchema = z.object({
  source: z.enum(["bundled", "installed", "external"]),
  account: accountSchema.optional(),
  load: natsLoadSchema.optional(),
});
export type NatsStatus = z.output<typeof natsStatusSchema>;

const timeoutMs = 2_000;

export async function natsStatus({ source }: EngineAccess, inbox: Inbox): Promise<NatsStatus> {
  if (source !== "external") return { source };
  // Every host consumes the ledger (the metadata log), so that stream has the most consumers.
  const ledger = await callApiLater(inbox, `STREAM.INFO.${streams.ledger(0)}`, undefined, timeoutMs);
  if (ledger.kind !== "ok") return { source };
  const account = await readAccount(inbox, numberOf(fieldsOf(ledger.body.config).num_replicas));
  if (account === undefined) return { source };
  const { storageBytes, maxStorageBytes = null, maxConsumers = null } = account;
  const consumers = numberOf(fieldsOf(ledger.body.state).consumer_count);
  return { source, account: { storageBytes, maxStorageBytes, consumers, maxConsumers } };
}
