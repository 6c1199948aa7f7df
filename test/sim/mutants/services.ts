// Injected bugs in indexes, unique values, counters, TTL and quotas.

import type { Effect, StoreWrite } from "../../../src/base/kernel/effect.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { rowKey } from "../../../src/data/fragment/layout.js";
import { isLockEntry as isLock } from "../../../src/data/fragment/lock-entry.js";
import { decodeDocument } from "../../../src/data/query/document.js";
import type { Tamper } from "../tap.js";
import { type Fields, type Mutant, onEffects, onMessages, onOps, replicaIn, rowWrites } from "./tools.js";

const indexRoom = 0x07;
const isEntry = ({ key }: StoreWrite): boolean => key[0] === indexRoom;

function withoutEntries(
  isGone: (write: StoreWrite, effect: Extract<Effect, { kind: "commit" }>) => boolean,
): () => Tamper {
  return onEffects("shard/", (effect) =>
    effect.kind === "commit"
      ? { ...effect, writes: effect.writes.filter((write) => !isEntry(write) || !isGone(write, effect)) }
      : effect,
  );
}

export const services: readonly Mutant[] = [
  {
    name: "entryLeftBySplit",
    what: "after a split, an index keeps entries for old values",
    firstSeed: 249,
    needs: ["split"],
    tamper: withoutEntries(({ value }, { writes }) => value === undefined && replicaIn(writes)?.cut !== undefined),
  },
  {
    name: "copyWithoutEntries",
    what: "a copy creates no index entries",
    firstSeed: 405,
    needs: ["wipeDisk", "move"],
    tamper: withoutEntries((_write, { writes }) => {
      const replica = replicaIn(writes);
      return replica !== undefined && (replica.copying || rowWrites(writes).length > 8);
    }),
  },
  {
    name: "rowsOutliveTheirEnd",
    what: "rows live four times as long as their TTL",
    seconds: 4,
    tamper: onOps((op) =>
      withSteps(op, (step) => {
        const { afterMs } = (step.expiry ?? {}) as { afterMs?: number };
        return afterMs === undefined ? step : { ...step, expiry: { afterMs: afterMs * 4 } };
      }),
    ),
  },
  {
    name: "floorOfOldRow",
    what: "a counter's minimum is checked against the row's previous version",
    tamper: floorOfOldRow,
  },
  {
    name: "roomForEverybody",
    what: "the leader grants each node more rows than the quota allows",
    seconds: 4,
    tamper: onMessages("node", (message) => {
      const outcome = message.outcome as { body?: Fields } | undefined;
      const shares = outcome?.body?.quotas;
      if (message.kind !== "answered" || !Array.isArray(shares)) return message;
      const room = { rows: 100, bytes: 1e6 };
      const quotas = (shares as readonly Fields[]).map((share) => ({ ...share, room }));
      return { ...message, outcome: { ...outcome, body: { ...outcome?.body, quotas } } };
    }),
  },
  {
    name: "valueTakenTwice",
    what: "a row claims a unique value that another row has",
    seconds: 4,
    tamper: onOps((op) =>
      op.phase !== undefined && Array.isArray(op.steps) ? { ...op, steps: op.steps.map(unconditional) } : op,
    ),
  },
  {
    name: "oldRowsNotEntered",
    what: "a unique index is reported as ready without a backfill of existing rows",
    seconds: 4,
    tamper: onEffects("shard/", (effect) => {
      if (effect.kind !== "ask" || effect.subject !== subjects.settle) return effect;
      const body = effect.body as Fields;
      return body.index === undefined ? effect : { ...effect, body: { ...body, rows: [] } };
    }),
  },
];

function withSteps(op: Fields, change: (step: Fields) => Fields): Fields {
  return Array.isArray(op.steps) ? { ...op, steps: (op.steps as readonly Fields[]).map(change) } : op;
}

function floorOfOldRow(): Tamper {
  const rows = new Map<string, readonly unknown[]>();
  const nameOf = (key: Uint8Array): string => Buffer.from(key.subarray(5)).toString("hex");
  const note = onEffects("shard/", (effect) => {
    if (effect.kind !== "commit") return effect;
    for (const { key, value } of rowWrites(effect.writes)) {
      const left = value === undefined || isLock(value, 8) ? undefined : decodeDocument(value.subarray(8)).left;
      const name = nameOf(key);
      rows.set(name, [left, ...(rows.get(name) ?? [])].slice(0, 2));
    }
    return effect;
  })();
  const judge = onOps((op) =>
    withSteps(op, (step) => {
      const [, old] = rows.get(nameOf(rowKey(0, step.position as Uint8Array))) ?? [];
      const changes = step.change as readonly { operation: Fields }[] | undefined;
      if (changes === undefined || typeof old !== "number") return step;
      const change = changes.map((one) =>
        old + Number(one.operation.by) >= 0 ? { ...one, operation: { ...one.operation, min: undefined } } : one,
      );
      return { ...step, change };
    }),
  )();
  return { effects: note.effects, ...(judge.message === undefined ? {} : { message: judge.message }) };
}

/** In these runs, only claims of unique values are conditional puts. */
function unconditional(step: Fields): Fields {
  return step.act === "put" ? { ...step, condition: undefined } : step;
}
