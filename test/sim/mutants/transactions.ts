// Injected bugs in transactions: unlogged votes, forgotten outcomes, unvalidated reads, lost locks and phantoms.
// Some also make a race more frequent, which is harmless without the bug.

import type { Message } from "../../../src/base/kernel/context.js";
import type { Effect } from "../../../src/base/kernel/effect.js";
import { subjects } from "../../../src/base/names/subjects.js";
import type { Op, OpResult } from "../../../src/data/query/exec.js";
import { encodeRowRef, type Phase, type PhaseReply, type TransactionId } from "../../../src/data/query/phase.js";
import type { Tamper } from "../tap.js";
import type { World } from "../world.js";
import { type Fields, type Mutant, onEffects, onMessages, onOps } from "./tools.js";

const heldKeyspace = 0x09;

export const transactions: readonly Mutant[] = [
  {
    name: "refusalNotLogged",
    what: "a participant prepares a transaction after it was aborted or voted no",
    seconds: 4,
    prepare: (world) => hurried(world),
    tamper: () => {
      const late = delayed(({ kind, ...phase }) => kind === "prepare" && !("others" in phase), 300);
      return both(
        late,
        forgetful((phase, { state }) => phase !== "prepare" && state === "refused"),
      );
    },
  },
  {
    name: "outcomeForgotten",
    what: "the home forgets a commit before all participants know of it",
    seconds: 4,
    tamper: () =>
      both(
        delayed(({ kind }) => kind === "end"),
        forgetful((phase, { state }) => phase === "end" && state === "committed"),
      ),
  },
  {
    name: "readsNotGuarded",
    what: "a transaction's reads are not validated at commit",
    seconds: 4,
    tamper: onOps((op) => withSteps(op, (step) => (step.act === "check" ? { ...step, ifVersion: undefined } : step))),
  },
  {
    name: "versionTakenLate",
    what: "a transaction validates a row's version at lock time instead of the version that it read",
    seconds: 4,
    tamper: onOps((op) => withSteps(op, (step) => ({ ...step, ifVersion: undefined }))),
  },
  {
    name: "locksLost",
    what: "the lock index is not stored, so locks are lost in a split or restart",
    firstSeed: 2,
    tamper: () =>
      both(
        delayed(({ kind }) => kind === "end"),
        onEffects("shard/", (effect) =>
          effect.kind === "commit"
            ? { ...effect, writes: effect.writes.filter(({ key }) => key[0] !== heldKeyspace) }
            : effect,
        )(),
      ),
  },
  {
    name: "phantomBeforeCommit",
    what: "a transaction that scans and writes checks only the rows that it saw, so a new row goes unnoticed",
    firstSeed: 2,
    features: ["functions"],
    tamper: onMessages("router", (message) => {
      const body = message.body as Fields | undefined;
      if (message.kind !== "request" || !Array.isArray(body?.ops)) return message;
      return { ...message, body: { ...body, ops: body.ops.flatMap(asRowChecks) } };
    }),
  },
  {
    name: "phantomDuringCommit",
    what: "a reserved range admits writers while its transaction commits",
    features: ["functions"],
    tamper: onOps((op) => {
      const phase = op.phase as Fields | undefined;
      return phase?.kind === "reserve" ? { ...op, phase: { ...phase, ranges: [] } } : op;
    }),
  },
];

function withSteps(op: Fields, change: (step: Fields) => Fields): Fields {
  return op.phase !== undefined && Array.isArray(op.steps) ? { ...op, steps: op.steps.map(change) } : op;
}

function phasesIn(message: Message): readonly Phase[] {
  if (message.kind !== "exec") return [];
  const { ops } = message as Message & { readonly ops: readonly Op[] };
  return ops.flatMap((op) => (op.op === "write" && op.phase !== undefined ? [op.phase] : []));
}

const lateMs = 1600;
/** One in this many transactions is affected. */
const oneOf = 4;

/** Drops some messages of the selected phase for a while, which forces retries. */
export function delayed(isMeant: (phase: Phase) => boolean, forMs = lateMs): Tamper {
  const firstMs = new Map<TransactionId, number>();
  return {
    effects: (effects) => effects,
    message: (message, { host, actor, nowMs }) => {
      if (!actor.startsWith("shard/")) return message;
      for (const phase of phasesIn(message)) {
        if (!isMeant(phase) || Number.parseInt(phase.id.slice(-2), 16) % oneOf !== 0) continue;
        // Each host has a clock of its own.
        const name = `${host} ${actor} ${phase.id}`;
        const first = firstMs.get(name) ?? nowMs;
        firstMs.set(name, first);
        if (nowMs - first < forMs) return undefined;
      }
      return message;
    },
  };
}

/** Starts recovery for transactions that have just begun, which must be safe at any time. */
export function hurried(world: World): void {
  world.onMessage = (_host, _actor, message) => {
    for (const phase of phasesIn(message)) {
      if (phase.kind !== "prepare" || phase.others === undefined) continue;
      const body = { id: phase.id, home: encodeRowRef(phase.home), rows: [] };
      world.clock.after(50, () => world.network.publish("s9", subjects.settle, body));
    }
  };
}

/** Makes a shard forget a transaction after the selected reply, by changing the id in later messages. */
function forgetful(forgets: (phase: Phase["kind"], told: PhaseReply) => boolean): Tamper {
  const asked = new Map<string, Phase>();
  const names = new Map<string, TransactionId>();
  let made = 0;
  const renamed = (id: TransactionId): TransactionId =>
    `${id.slice(0, -4)}${(++made % 0x10000).toString(16).padStart(4, "0")}`;
  return {
    message: (message, { actor }) => {
      if (!actor.startsWith("shard/") || message.kind !== "exec") return message;
      const exec = message as Message & { readonly ops: readonly Op[]; readonly job: number; readonly part: number };
      const places = (message as Message & { readonly places: readonly number[] }).places;
      const ops = exec.ops.map((op, at) => {
        if (op.op !== "write" || op.phase === undefined) return op;
        asked.set(`${actor} ${exec.job}/${exec.part}/${places[at] ?? at}`, op.phase);
        const id = names.get(`${actor} ${op.phase.id}`);
        return id === undefined ? op : { ...op, phase: { ...op.phase, id } };
      });
      return { ...exec, ops } as Message;
    },
    effects: (effects, { actor }) => {
      for (const { slot, result } of effects.flatMap(doneIn)) {
        const phase = asked.get(`${actor} ${slot.job}/${slot.part}/${slot.index}`);
        const told = result.op === "write" ? result.vote : undefined;
        if (phase !== undefined && told !== undefined && forgets(phase.kind, told))
          names.set(`${actor} ${phase.id}`, renamed(phase.id));
      }
      return effects.map((effect) => {
        if (effect.kind !== "ask" || effect.subject !== subjects.settle) return effect;
        const body = effect.body as { readonly id: TransactionId };
        const real = [...names].find(([name, id]) => id === body.id && name.startsWith(`${actor} `))?.[0];
        return real === undefined ? effect : { ...effect, body: { ...body, id: real.slice(actor.length + 1) } };
      });
    },
  };
}

interface Done {
  readonly slot: { readonly job: number; readonly part: number; readonly index: number };
  readonly result: OpResult;
}

function doneIn(effect: Effect): readonly Done[] {
  const message = effect.kind === "tell" ? (effect.message as { readonly done?: readonly Done[] }) : {};
  return message.done ?? [];
}

function both(first: Tamper, second: Tamper): Tamper {
  return {
    effects: (effects, where) => second.effects(first.effects(effects, where), where),
    message: (message, where) => {
      const seen = first.message === undefined ? message : first.message(message, where);
      return seen === undefined || second.message === undefined ? seen : second.message(seen, where);
    },
  };
}

function asRowChecks(op: Fields): readonly Fields[] {
  if (op.op !== "checkRange" || !Array.isArray(op.rows)) return [op];
  return op.rows.map(({ key, version }: Fields) => ({ table: op.table, op: "check", key, ifVersion: version }));
}
