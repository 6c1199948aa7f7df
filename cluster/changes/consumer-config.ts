// The consumer settings that readers of published changes may use: plain pull consumers.
//
// Priority groups let a reader crash nats-server before 2.14.3, and a push consumer would deliver into the publisher's
// account. This is an allowlist because the server matches field names case-insensitively and keeps adding new ones.

import * as z from "zod";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { fieldsOf } from "../../src/base/kernel/fields.js";

const amount = z.number().min(0);
/** -1 means unlimited. */
const limit = z.number().min(-1);

const schema = z
  .object({
    name: z.string(),
    durable_name: z.string(),
    description: z.string(),
    metadata: z.record(z.string(), z.string()),
    deliver_policy: z.enum(["all", "last", "new", "by_start_sequence", "by_start_time", "last_per_subject"]),
    opt_start_seq: amount,
    opt_start_time: z.string(),
    filter_subject: z.string(),
    filter_subjects: z.array(z.string()),
    replay_policy: z.enum(["instant", "original"]),
    headers_only: z.boolean(),
    ack_policy: z.enum(["none", "all", "explicit"]),
    ack_wait: amount,
    backoff: z.array(amount),
    max_deliver: limit,
    max_ack_pending: limit,
    max_waiting: amount,
    max_batch: amount,
    max_expires: amount,
    max_bytes: amount,
    sample_freq: z.string(),
    inactive_threshold: amount,
    pause_until: z.string(),
    num_replicas: amount,
    mem_storage: z.boolean(),
  })
  .partial();

export type PullConsumerConfig = z.output<typeof schema>;

export function decodeConsumerConfig(given: unknown): Result<PullConsumerConfig> {
  const entries = Object.entries(fieldsOf(given)).filter(([, value]) => value !== null);
  const other = entries.find(([name, value]) => !Object.hasOwn(schema.shape, name) && !isUnset(value));
  if (other !== undefined)
    return fail(
      "BAD_REQUEST",
      `published changes support only pull consumers without priority groups; remove ${other[0].slice(0, 64)}`,
    );
  const parsed = schema.safeParse(Object.fromEntries(entries));
  if (parsed.success) return ok(parsed.data);
  const [issue] = parsed.error.issues;
  return fail("BAD_REQUEST", `consumer setting ${String(issue?.path[0])}: ${issue?.message}`);
}

/** Some client libraries send every field, with its zero value. */
function isUnset(value: unknown): boolean {
  return !value || value === "none" || (Array.isArray(value) && value.length === 0);
}
