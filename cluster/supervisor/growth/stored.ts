// Asks every NATS server how much of each stream it has stored. A stream's leader may report a new replica as current
// while that is still fetching the earlier messages.

import { RequestStrategy } from "nats";
import * as z from "zod";
import { valueOfJson } from "../../../src/base/kernel/json-text.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { monitorOf } from "../../nats-server/credentials.js";
import { systemApi } from "../../nats-server/roles.js";
import { openConnection } from "../../runtime/connection.js";
import { unwrap } from "./accounts.js";

/** One server's copy of a stream. */
export interface StoredCopy {
  readonly stream: string;
  readonly lastSeq: number;
}

const streamDetail = z.object({ name: z.string(), state: z.object({ last_seq: z.number() }) });
const report = z.object({
  data: z.object({
    account_details: z.array(z.object({ stream_detail: z.array(streamDetail).default([]) })).default([]),
  }),
});
const timeoutMs = 2000;

/** Leaves out the servers that do not answer. */
export async function storedCopies({ inner }: EngineAccess, servers: number): Promise<readonly StoredCopy[]> {
  const address = { ...inner.keeper, ...monitorOf(inner.keeper.pass ?? "") };
  const options = { address, name: "foreshard-growth", waitOnFirstConnect: false, retryTimeoutsMs: 0 };
  const connection = unwrap(await openConnection(options));
  try {
    const body = JSON.stringify({ accounts: true, streams: true });
    const many = { strategy: RequestStrategy.Count, maxMessages: servers, maxWait: timeoutMs };
    const copies: StoredCopy[] = [];
    for await (const reply of await connection.nats.requestMany(systemApi.jetStream, body, many))
      for (const account of report.safeParse(valueOfJson(reply.string())).data?.data.account_details ?? [])
        copies.push(...account.stream_detail.map(({ name, state }) => ({ stream: name, lastSeq: state.last_seq })));
    return copies;
  } finally {
    await connection.close();
  }
}
