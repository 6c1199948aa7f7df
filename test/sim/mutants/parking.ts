// Injected bugs in a node's store: parking rows, copying over them, and compaction.

import { type Bytes, joinBytes, sameBytes } from "../../../src/base/kernel/bytes.js";
import type { Effect } from "../../../src/base/kernel/effect.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { indexesRange, isRowKey, parkedKey } from "../../../src/data/fragment/layout.js";
import { encodeSummary, readSummaries } from "../../../src/replication/tracking/summary.js";
import { skipsReplay } from "../compaction.js";
import { type Mutant, onEffects, replied } from "./tools.js";

export const parking: readonly Mutant[] = [
  {
    name: "deletedRowReturns",
    what: "a copy over parked rows keeps those that the source no longer has",
    features: ["park"],
    seconds: 6,
    tamper: onEffects("shard/", (effect, { message }) => {
      if (effect.kind !== "commit" || !isChunk(message)) return effect;
      return { ...effect, writes: effect.writes.filter(({ key, value }) => value !== undefined || !isRowKey(key)) };
    }),
  },
  {
    name: "catchUpSkipsChange",
    what: "a catch-up misses the changes of every other record",
    features: ["park"],
    seconds: 6,
    tamper: onEffects(
      "shard/",
      replied((body) => (body.history instanceof Uint8Array ? { history: withoutSome(body.history) } : body)),
    ),
  },
  {
    name: "staleIndexEntryKept",
    what: "a copy over parked rows keeps the index entries of the rows that it replaces",
    features: ["park", "index"],
    seconds: 6,
    tamper: onEffects("shard/", (effect, { message }) => {
      if (effect.kind !== "commit" || !isChunk(message)) return effect;
      const [keyspace] = indexesRange(0).from;
      return {
        ...effect,
        writes: effect.writes.filter(({ key, value }) => value !== undefined || key[0] !== keyspace),
      };
    }),
  },
  {
    name: "parkedRowsForgotten",
    what: "a node keeps the rows of a drained replica without recording that they are parked",
    seconds: 4,
    features: ["park"],
    tamper: onEffects("node", (effect) =>
      effect.kind === "commit"
        ? { ...effect, writes: effect.writes.filter(({ key }) => !sameBytes(key, parkedKey)) }
        : effect,
    ),
  },
  {
    name: "droppedTableStaysParked",
    what: "a node forgets the parked ranges of a dropped table, but keeps their rows",
    firstSeed: 2,
    features: ["park", "drop"],
    tamper: onEffects("node", (effect) => (isDiscard(effect) ? { ...effect, clears: [] } : effect)),
  },
  {
    name: "compactionLosesWrites",
    what: "the compacted file lacks the commits made while it was being written",
    seconds: 4,
    needs: ["compaction"],
    features: ["counters", "faults"],
    prepare: (world) => void skipsReplay.add(world),
  },
];

function withoutSome(page: Bytes): Bytes {
  const summaries = Array.from(readSummaries(page), (summary) =>
    summary.lsn % 2 === 0 ? summary.bytes : encodeSummary({ ...summary, changes: [] }, summary.link),
  );
  return joinBytes(...summaries);
}

function isChunk(message: object): boolean {
  return "chunk" in fieldsOf(fieldsOf(fieldsOf(message).outcome).body);
}

function isDiscard(effect: Effect): effect is Extract<Effect, { kind: "commit" }> {
  if (effect.kind !== "commit") return false;
  const [first] = effect.writes;
  return first !== undefined && sameBytes(first.key, parkedKey);
}
