// A closed-loop load of gets that sends prepared batches directly to the primaries, in the client library's format. It
// needs a fraction of the library's CPU time, so that the nodes limit the rate, not the machine that they share with it.
// - Every row is read equally often, so uneven placement lowers the rate.
// - A get counts only if its reply holds a row. Nothing is retried.

import { setTimeout as sleep } from "node:timers/promises";
import type { NatsConnection } from "nats";
import type { FragmentInfo } from "../../../cluster/client/index.js";
import { limits } from "../../../src/config/limits.js";
import type { Bytes } from "../../../src/kernel/bytes.js";
import { pack, unpackInPlace } from "../../../src/kernel/msgpack.js";
import { type Random, seededRandom } from "../../../src/kernel/random.js";
import { subjects } from "../../../src/names/subjects.js";
import { decodeExecReply, encodeExec } from "../../../src/protocol/exec-codec.js";
import type { Op } from "../../../src/query/exec.js";
import { encodeKey } from "../../../src/table/key.js";
import { tableName } from "../capacity/requests.js";
import { rows } from "../capacity/testbed.js";
import { keyOf } from "../load/keys.js";
import type { Tally } from "./closed-loop.js";

interface Batch {
  readonly subject: string;
  readonly body: Bytes;
  readonly size: number;
}

/** The size at which the library sends a batch of reads without waiting. */
const batchSize = 32;

export class BatchedGets {
  private readonly batches: readonly Batch[];
  private sent = 0;

  /** `fragments` must not move while the load runs. */
  constructor(
    private readonly nats: NatsConnection,
    fragments: readonly FragmentInfo[],
    private readonly callers: number,
    private readonly tally: Tally,
  ) {
    this.batches = batchesOf(fragments, seededRandom(1));
  }

  /** Keeps as many gets in flight as there are callers while `work` runs, then waits for the last replies. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    let isOver = false;
    const senders = Array.from({ length: Math.ceil(this.callers / batchSize) }, async () => {
      while (!isOver) await this.send(this.batches[this.sent++ % this.batches.length] as Batch);
    });
    try {
      return await work();
    } finally {
      isOver = true;
      await Promise.all(senders);
    }
  }

  private async send({ subject, body, size }: Batch): Promise<void> {
    const { tally } = this;
    try {
      const { data } = await this.nats.request(subject, body, { timeout: limits.defaultDeadlineMs });
      const unpacked = unpackInPlace(data);
      const reply = unpacked.ok ? decodeExecReply(unpacked.value) : unpacked;
      if (!reply.ok) return tally.countError(reply.fault.code, size);
      for (const part of reply.value.results)
        for (const result of part)
          if (result.op === "get" && result.row !== undefined) tally.succeeded++;
          else tally.countError(result.op === "fault" ? result.fault.code : "MISSING_ROW");
    } catch (error) {
      tally.countError(String(error), size);
      // A request can fail without I/O, and a loop of those would starve the timers.
      await sleep(1);
    }
  }
}

/** Divides all rows at random into batches for their primaries. */
function batchesOf(fragments: readonly FragmentInfo[], random: Random): Batch[] {
  const keys = Array.from({ length: rows }, (_, row) => keyOf(row));
  const batches: Batch[] = [];
  for (const node of new Set(fragments.map(({ primary }) => primary))) {
    const own = fragments.filter(({ primary }) => primary === node);
    const ownKeys = keys.filter((key) => own.some((fragment) => contains(fragment, key)));
    for (const left = shuffled(ownKeys, random); left.length > 0; ) {
      const taken = left.splice(0, batchSize);
      const parts = own
        .map((one) => ({
          fragment: one.id,
          epoch: one.epoch,
          ops: taken.filter((key) => contains(one, key)).map(getOf),
        }))
        .filter(({ ops }) => ops.length > 0);
      const body = pack(encodeExec({ timeLeftMs: limits.defaultDeadlineMs, parts }));
      batches.push({ subject: subjects.direct(tableName, "read", node), body, size: taken.length });
    }
  }
  return shuffled(batches, random);
}

function contains({ from, to }: FragmentInfo, key: string): boolean {
  return (from === null || String(from) <= key) && (to === null || key < String(to));
}

/** In a range-partitioned table, a row's position is its encoded key. */
function getOf(key: string): Op {
  const position = encodeKey([key]);
  if (!position.ok) throw new Error(position.fault.message);
  return { op: "get", position: position.value, read: { level: "strong" } };
}

function shuffled<T>(items: readonly T[], random: Random): T[] {
  return items
    .map((item) => ({ item, rank: random.next() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ item }) => item);
}
