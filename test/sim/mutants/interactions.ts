// Bugs that show only where two features meet. The combined workload must catch each of them.

import { byteText } from "../../../src/base/kernel/bytes.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import { expiryOf } from "../../../src/data/fragment/expiry.js";
import { documentStart } from "../../../src/data/fragment/layout.js";
import type { Tamper } from "../tap.js";
import { type Fields, type Mutant, onEffects, onMessages, onOps, replied, rowWrites } from "./tools.js";

export const interactions: readonly Mutant[] = [
  {
    name: "expiryCrossesSplit",
    what: "after a split, the parent deletes rows of the child that it remembers as expiring",
    features: ["ttl", "split"],
    tamper: deleteAcrossSplit,
  },
  {
    name: "largeCommitAborted",
    what: "a fragment aborts its part of a committed transaction because the part is large",
    seconds: 4,
    features: ["bulk"],
    tamper: onOps((op) => {
      const phase = op.phase as Fields | undefined;
      const isLarge = phase?.kind === "end" && Array.isArray(op.steps) && op.steps.length > 10;
      return isLarge ? { ...op, phase: { ...phase, committed: false } } : op;
    }),
  },
  {
    name: "permanentRowExpires",
    what: "a row that is written or restored with expiresAt: null gets the table's TTL",
    features: ["ttl", "backup"],
    tamper: onOps((op) => (Array.isArray(op.steps) ? { ...op, steps: op.steps.map(withoutPermanence) } : op)),
  },
  {
    name: "dropSkipsTransactions",
    what: "a table is dropped while it holds the outcome of a transaction",
    firstSeed: 10,
    features: ["transactions", "drop", "clientExit"],
    tamper: onMessages("router", (message) => {
      const isDrop = message.kind === "request" && String(message.subject).endsWith(".dropTable");
      return isDrop ? { ...message, body: { ...(message.body as Fields), force: true } } : message;
    }),
  },
  {
    name: "unknownReportedAbsent",
    what: "a write with an unknown outcome is reported as not applied",
    firstSeed: 6,
    features: ["watch", "faults"],
    tamper: onEffects(
      "router",
      replied((body) => {
        const error = body.fault as Fields | undefined;
        return error?.code === "UNKNOWN_OUTCOME" ? { fault: { ...error, code: "UNAVAILABLE" } } : body;
      }),
    ),
  },
  {
    name: "phantomsIgnored",
    what: "a read-only transaction misses rows that enter and leave its filter",
    firstSeed: 25,
    features: ["transactions", "functions"],
    tamper: onEffects(
      "router",
      replied((body) => (body.changed === true ? { changed: false } : body)),
    ),
  },
];

function withoutPermanence(step: Fields): Fields {
  return (step.expiry as Fields | undefined)?.atMs === Number.POSITIVE_INFINITY ? { ...step, expiry: undefined } : step;
}

function deleteAcrossSplit(): Tamper {
  /** The shard that last gave each row a TTL. */
  const owners = new Map<string, string>();
  const due = new Map<string, StoreWrite[]>();
  return onEffects("shard/", (effect, { host, actor }) => {
    if (effect.kind !== "commit" || actor === "shard/several") return effect;
    const shard = `${host} ${actor}`;
    for (const { key, value } of rowWrites(effect.writes)) {
      const row = `${host} ${byteText(key)}`;
      const owner = owners.get(row) ?? shard;
      if (owner !== shard) due.set(owner, [...(due.get(owner) ?? []), { key, value: undefined }]);
      owners.delete(row);
      if (value !== undefined && Number.isFinite(expiryOf(value, documentStart))) owners.set(row, shard);
    }
    return { ...effect, writes: [...effect.writes, ...(due.get(shard)?.splice(0) ?? [])] };
  })();
}
