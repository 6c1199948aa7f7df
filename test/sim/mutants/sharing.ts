// Injected bugs in shared logs: fencing, delivery, subscriptions and moves between streams.

import type { Message } from "../../../src/base/kernel/context.js";
import { isSharedLog, segmentOfSubject } from "../../../src/base/names/subjects.js";
import { metadataKey, rowKey, rowValue } from "../../../src/data/fragment/layout.js";
import { decodeRecord, versionOf } from "../../../src/data/fragment/record.js";
import { readReplica } from "../../../src/data/fragment/reshape.js";
import { decodeShared, released } from "../../../src/replication/log/shared-message.js";
import type { Query } from "../../../src/replication/log/shared-reader.js";
import { testHash } from "../../hash.js";
import { must } from "../../results.js";
import type { SimStore } from "../store.js";
import { type Mutant, onEffects, onMessages } from "./tools.js";

const isShared = (stream: string, subject: string): boolean =>
  stream.startsWith("FORESHARD_LOG_") && isSharedLog(subject);

export const sharing: readonly Mutant[] = [
  {
    name: "sharedUnfenced",
    what: "the log ignores the expected sequence of shared messages",
    firstSeed: 453,
    needs: ["leftBehind", "cutFromLog"],
    prepare: (world) => {
      world.log.fenced = (_writer, { stream, subject }) => !isShared(stream, subject);
    },
  },
  {
    name: "takenWithoutBarrier",
    what: "a new primary reads its predecessor's shared subject without fencing it",
    firstSeed: 453,
    needs: ["leftBehind", "cutFromLog"],
    tamper: onMessages("node", (message) => {
      const query = message.query as Query | undefined;
      if (query?.want === "final") Object.assign(query, { want: "last" });
      return message;
    }),
  },
  {
    name: "returnedIsStored",
    what: "a record in a rejected shared message is acknowledged",
    firstSeed: 114,
    needs: ["leftBehind", "cutFromLog"],
    tamper: onMessages("shard/", (message) =>
      message.outcome === "returned" ? ({ ...message, outcome: "stored" } as Message) : message,
    ),
  },
  {
    name: "sharedAppliedByAll",
    what: "a node applies all records of a shared message, also of fragments that it does not hold",
    seconds: 4,
    prepare: (world) => {
      world.log.onStored.push((stream, { subject, bytes }) => {
        if (!isShared(stream, subject)) return;
        const stores = world.seatsOf("node").flatMap(({ store }) => store ?? []);
        for (const entry of must(decodeShared(bytes, testHash)).entries)
          if (entry.lsn !== released) applyElsewhere(stores, entry.bytes);
      });
    },
  },
  {
    name: "segmentEndsUnfenced",
    what: "a primary reports the end of a log segment without storing the record that fences it",
    tamper: onEffects("shard/", (effect, { actor }) => {
      if (effect.kind !== "append") return effect;
      const record = decodeRecord(effect.bytes, testHash);
      if (!record.ok || record.value.kind !== "redirect") return effect;
      const outcome = { kind: "stored", seq: effect.expectedSeq + 1 };
      return { kind: "tell", to: actor, message: { kind: "appended", ticket: effect.ticket, outcome } };
    }),
  },
  {
    name: "movedLogUnfenced",
    what: "the log ignores the expected sequence in segments after the first",
    firstSeed: 453,
    needs: ["leftBehind", "cutFromLog"],
    prepare: (world) => {
      world.log.fenced = (_writer, { subject }) => segmentOfSubject(subject) === 0;
    },
  },
  {
    name: "subscriptionNeverWidens",
    what: "a node does not subscribe to the subjects of a replica that it gains",
    seconds: 4,
    tamper: onEffects("node", (effect) => (effect.kind === "refilter" ? undefined : effect)),
  },
];

function applyElsewhere(stores: readonly SimStore[], bytes: Uint8Array): void {
  const { fragment, lsn, changes } = must(decodeRecord(bytes, testHash));
  const [replica] = stores.flatMap((store) => readReplica(store.bare, fragment) ?? []);
  if (replica === undefined) return;
  const writes = changes.map(({ position, document }, at) => ({
    key: rowKey(replica.prefix, position),
    value: document === undefined ? undefined : rowValue(versionOf(lsn, at), document),
  }));
  for (const store of stores)
    if (store.bare.get(metadataKey(fragment)) === undefined) store.commit(writes, [], undefined);
}
