// Injected bugs in splits and merges.

import { compareBytes, joinBytes } from "../../../src/base/kernel/bytes.js";
import type { Message } from "../../../src/base/kernel/context.js";
import type { Effect } from "../../../src/base/kernel/effect.js";
import { fragmentOfKey, metadataRange, rowRange, windowRange } from "../../../src/data/fragment/layout.js";
import { decodeReplicaMetadata, metadataWrite, type Replica } from "../../../src/data/fragment/replica.js";
import { decodeWindowEntry, encodeWindowEntry } from "../../../src/data/fragment/window.js";
import type { Tamper, Tampered } from "../tap.js";
import { type Fields, type Mutant, onEffects, onOps, onRecords, replicaIn } from "./tools.js";

export const reshaping: readonly Mutant[] = [
  {
    name: "splitForgetsRequests",
    what: "the child of a split does not inherit the request ids",
    firstSeed: 451,
    needs: ["split"],
    tamper: forgetsRequests("split"),
  },
  {
    name: "splitLosesRows",
    what: "a split deletes the rows that it gives to the new fragment",
    seconds: 4,
    needs: ["split"],
    tamper: onReshaping("split", (effect, replicas) => {
      const [, upper] = [...replicas].sort((a, b) => compareBytes(a.range.from, b.range.from));
      const clears = upper === undefined ? [] : [rowRange(upper.prefix, upper.range)];
      return { ...effect, clears: [...(effect.clears ?? []), ...clears] };
    }),
  },
  {
    name: "splitElsewhere",
    what: "the ledger and the log record different split keys",
    seconds: 4,
    needs: ["split"],
    tamper: () =>
      onRecords((events) =>
        events.map((event) => (event.kind === "fragmentSplit" ? { ...event, at: joinBytes(event.at, ff) } : event)),
      ),
  },
  {
    name: "mergeForgetsRequests",
    what: "a merge drops the right fragment's request ids",
    firstSeed: 77,
    needs: ["merge"],
    tamper: forgetsRequests("merge"),
  },
  {
    name: "mergeChangesAnswers",
    what: "after a merge, retried requests return the wrong version",
    firstSeed: 77,
    needs: ["merge"],
    tamper: onReshaping("merge", (effect) => ({
      ...effect,
      writes: effect.writes.map(({ key, value }) => {
        const entry = value === undefined || !isIn(key, windowRange(0)) ? undefined : decodeWindowEntry(value);
        if (entry === undefined) return { key, value };
        const writes = entry.requests.writes.map(({ lsn: _original, ...write }) => write);
        const requests = { ...entry.requests, writes, legacyMarks: undefined };
        return { key, value: encodeWindowEntry(entry.stampMs, requests) };
      }),
    })),
  },
  {
    name: "splitMiscounts",
    what: "the child of a split counts one row too many on every replica",
    seconds: 4,
    needs: ["split"],
    tamper: onReshaping("split", (effect, replicas) => {
      const [, upper] = [...replicas].sort((a, b) => compareBytes(a.range.from, b.range.from));
      const writes = effect.writes.map((write) => {
        const replica = isIn(write.key, metadataRange) ? replicaIn([write]) : undefined;
        if (replica === undefined || compareBytes(replica.range.from, upper?.range.from ?? ff) !== 0) return write;
        return metadataWrite({ ...replica, fragment: fragmentOfKey(write.key), rows: replica.rows + 1 });
      });
      return { ...effect, writes };
    }),
  },
  {
    name: "mergeHidesChanges",
    what: "a watcher silently misses the last changes of a merged fragment",
    seconds: 4,
    features: ["watch", "split", "merge"],
    tamper: onOps((op) =>
      op.merged === undefined ? op : { ...op, filter: { field: ["absent"], op: "eq", value: 1 } },
    ),
  },
];

type Commit = Extract<Effect, { kind: "commit" }>;

/** Replies are alternately dropped and delivered for this long. */
const silentMs = 1500;
const lossyUntilMs = 40_000;

const ff = Uint8Array.of(0xff);

/** Whether the key is in the same keyspace as the range. */
function isIn(key: Uint8Array, { from }: { readonly from: Uint8Array }): boolean {
  return key[0] === from[0];
}

/** Alters the commit of a split or merge. `replicas` are those whose metadata it writes. */
function onReshaping(
  what: "split" | "merge",
  change: (effect: Commit, replicas: readonly Replica[]) => Effect,
): () => Tamper {
  return onEffects("shard/", (effect) => {
    if (effect.kind !== "commit") return effect;
    const kept = effect.writes.filter(({ key }) => key[0] === metadataRange.from[0]);
    const replicas = kept.flatMap(({ value }) => {
      const replica = value === undefined ? undefined : decodeReplicaMetadata(0, value);
      return replica === undefined || replica.copying ? [] : [replica];
    });
    if (kept.length !== 2 || replicas.length !== (what === "split" ? 2 : 1)) return effect;
    return change(effect, replicas);
  });
}

/**
 * Also drops replies, so that clients retry at the new owner: all replies before a split, and periodically for merges,
 * of which a shard learns only when it is sealed.
 */
function forgetsRequests(what: "split" | "merge"): () => Tamper {
  return () => {
    const splitting = new Set<string>();
    const forget = onReshaping(what, (effect) => ({
      ...effect,
      writes: effect.writes.filter(({ key }) => key[0] !== windowRange(0).from[0]),
    }))();
    const isLost = ({ host, actor, nowMs }: Tampered): boolean =>
      what === "split" ? splitting.has(`${host} ${actor}`) : nowMs < lossyUntilMs && nowMs % (2 * silentMs) < silentMs;
    return {
      message: (message, { host, actor }) => {
        const { assignment } = message as Message & { assignment?: { split?: object } };
        if (message.kind !== "assign" || assignment === undefined) return message;
        if (assignment.split !== undefined) splitting.add(`${host} ${actor}`);
        else splitting.delete(`${host} ${actor}`);
        return message;
      },
      effects: (effects, where) =>
        forget.effects(effects, where).filter((effect) => {
          const isAnswer = effect.kind === "tell" && (effect.message as Fields).kind === "execDone";
          return !isAnswer || !isLost(where);
        }),
    };
  };
}
