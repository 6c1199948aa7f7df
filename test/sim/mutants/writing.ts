// Injected bugs in writes: fencing, acknowledgements, request ids, batches and conditions.

import { compareBytes } from "../../../src/base/kernel/bytes.js";
import type { Message } from "../../../src/base/kernel/context.js";
import type { StoreWrite } from "../../../src/base/kernel/effect.js";
import { windowRange } from "../../../src/data/fragment/layout.js";
import { logServer } from "../log.js";
import { type Fields, type Mutant, onEffects, onOps, replied, rowWrites } from "./tools.js";

export const writing: readonly Mutant[] = [
  {
    name: "appendUnfenced",
    what: "the log ignores the expected sequence of data records",
    seconds: 4,
    prepare: (world) => {
      world.log.fenced = (_writer, { stream }) => !stream.startsWith("FORESHARD_LOG_");
    },
  },
  {
    name: "ledgerUnfenced",
    what: "a leader appends to the ledger without an expected sequence",
    firstSeed: 9,
    prepare: (world) => {
      world.log.fenced = (_writer, { stream }) => !stream.startsWith("FORESHARD_LEDGER_");
    },
  },
  {
    name: "unknownIsStored",
    what: "an append with an unknown outcome is acknowledged",
    firstSeed: 5,
    tamper: () => {
      const expected = new Map<string, number>();
      return {
        effects: (effects, { host, actor }) => {
          for (const effect of effects)
            if (effect.kind === "append") expected.set(`${host} ${actor} ${effect.ticket}`, effect.expectedSeq);
          return effects;
        },
        message: (message, { host, actor }) => {
          const appended = message as Message & { ticket?: number; outcome?: { kind: string } };
          const seq = expected.get(`${host} ${actor} ${appended.ticket}`);
          if (!actor.startsWith("shard/") || message.kind !== "appended" || appended.outcome?.kind !== "unknown")
            return message;
          return { ...appended, outcome: { kind: "stored", seq: (seq ?? 0) + 1 } } as Message;
        },
      };
    },
  },
  {
    name: "requestIdsForgotten",
    what: "every retry is treated as a new request",
    seconds: 4,
    tamper: onOps((op) =>
      op.op === "write" ? { ...op, requestId: `${String(op.requestId).slice(0, 40)}.${++drawn}` } : op,
    ),
  },
  {
    name: "windowNotReplicated",
    what: "request ids are not stored, so a restart loses them",
    seconds: 4,
    tamper: onEffects("shard/", (effect) => {
      if (effect.kind !== "commit") return effect;
      const { from, to } = { from: windowRange(0).from, to: windowRange(2 ** 40).from };
      const inWindow = (key: Uint8Array): boolean => compareBytes(key, from) >= 0 && compareBytes(key, to) < 0;
      return { ...effect, writes: effect.writes.filter(({ key }) => !inWindow(key)) };
    }),
  },
  {
    name: "rowLostInCommit",
    what: "a replica now and then loses one row of a record that it applies",
    seconds: 4,
    tamper: () => {
      let commits = 0;
      return onEffects("shard/", (effect) => {
        if (effect.kind !== "commit" || rowWrites(effect.writes).length === 0 || ++commits % 40 !== 0) return effect;
        const [lost] = rowWrites(effect.writes);
        return { ...effect, writes: effect.writes.filter((write) => write !== lost) };
      })();
    },
  },
  {
    name: "batchSplit",
    what: "only the first half of a batch is applied",
    seconds: 4,
    tamper: onEffects("shard/", (effect) => {
      if (effect.kind !== "commit") return effect;
      const rows = rowWrites(effect.writes);
      const lost = new Set(rows.length > 2 ? rows.slice(Math.ceil(rows.length / 2)) : []);
      return { ...effect, writes: effect.writes.filter((write) => !lost.has(write)) };
    }),
  },
  {
    name: "positionAhead",
    what: "a replica writes its position, and its rows only with the next record",
    seconds: 4,
    tamper: () => {
      const kept = new Map<string, StoreWrite[]>();
      return onEffects("shard/", (effect, { host, actor }) => {
        if (effect.kind !== "commit") return effect;
        const rows = rowWrites(effect.writes);
        if (rows.length === 0) return effect;
        const name = `${host} ${actor}`;
        const before = kept.get(name) ?? [];
        kept.set(name, rows);
        return { ...effect, writes: [...before, ...effect.writes.filter((write) => !rows.includes(write))] };
      })();
    },
  },
  {
    name: "appliesOutOfOrder",
    what: "a replica applies the rows of every second record after those of the next one",
    seconds: 4,
    tamper: () => {
      const kept = new Map<string, StoreWrite[]>();
      return onEffects("shard/", (effect, { host, actor }) => {
        if (effect.kind !== "commit") return effect;
        const rows = rowWrites(effect.writes);
        const name = `${host} ${actor}`;
        const before = kept.get(name);
        if (rows.length === 0) return effect;
        if (before === undefined) {
          kept.set(name, rows);
          return { ...effect, writes: effect.writes.filter((write) => !rows.includes(write)) };
        }
        kept.delete(name);
        return { ...effect, writes: [...effect.writes, ...before] };
      })();
    },
  },
  {
    name: "timeoutIsSuccess",
    what: "a write of unknown outcome is answered as if it were done",
    tamper: onEffects(
      "router",
      replied((body) => ((body.fault as Fields | undefined)?.code === "UNKNOWN_OUTCOME" ? { version: 2 ** 50 } : body)),
    ),
  },
  {
    name: "trimsTooEarly",
    what: "the log is trimmed completely while a replica is down, regardless of what is durable",
    firstSeed: 9,
    prepare: (world) => {
      const trim = (): void => {
        const missing = world.seatsOf("node").some(({ host }) => host === undefined || host.paused);
        for (const name of world.log.streamNames()) {
          const lastSeq = world.log.records(name).at(-1)?.seq ?? 0;
          if (missing && name.startsWith("FORESHARD_LOG_")) world.log.trim(logServer, name, lastSeq + 1);
        }
        world.clock.after(50, trim);
      };
      trim();
    },
  },
  {
    name: "conditionsIgnored",
    what: "ifVersion is ignored",
    seconds: 4,
    tamper: onOps((op) => {
      if (!Array.isArray(op.steps)) return op;
      return { ...op, steps: (op.steps as readonly Fields[]).map(({ ifVersion: _, ...step }) => step) };
    }),
  },
  {
    name: "insertReplaces",
    what: "insert overwrites an existing row",
    seconds: 4,
    tamper: onOps((op) => {
      if (!Array.isArray(op.steps)) return op;
      return {
        ...op,
        steps: (op.steps as readonly Fields[]).map((step) => (step.act === "insert" ? { ...step, act: "put" } : step)),
      };
    }),
  },
];

let drawn = 0;
