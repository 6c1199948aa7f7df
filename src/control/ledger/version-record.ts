// The version record holds the decision to raise the cluster version or to hold it back. It is the last message on a
// subject of the lease stream, because all control partitions share it and leaders of release 0.2 must not erase it.

import * as z from "zod";
import { unpackerOf } from "../../base/kernel/decoder.js";
import type { LogSubject } from "../../base/kernel/effect.js";
import { streams, subjects } from "../../base/names/subjects.js";

export const versionLog: LogSubject = { stream: streams.lease, subject: subjects.clusterVersion };

const schema = z.object({
  /** The version that all ledgers have or are being raised to. */
  version: z.int().min(1),
  held: z.boolean(),
  /** An operator forced the raise to `version`. */
  forced: z.boolean(),
});
export type VersionRecord = Readonly<z.output<typeof schema>>;

export const decodeVersionRecord = unpackerOf(schema, "a version record");
