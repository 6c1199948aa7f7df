// Crashes each process at each step of a two-fragment transaction. The outcome must be atomic and leave no locks.

import assert from "node:assert/strict";
import { loadHash } from "../../cluster/platform/hash.js";
import { defaultTiming } from "../../src/base/config/limits.js";
import type { Message } from "../../src/base/kernel/context.js";
import { subjects } from "../../src/base/names/subjects.js";
import { lockIndexRange } from "../../src/data/fragment/layout.js";
import type { Op } from "../../src/data/query/exec.js";
import type { Phase } from "../../src/data/query/phase.js";
import { realCast } from "./actors.js";
import type { Shape } from "./cast.js";
import { profileOf } from "./profile.js";
import { waitFor } from "./run.js";
import { Trace } from "./trace.js";
import { World } from "./world.js";

const steps = ["prepare home", "prepare other", "end home", "end other", "forget home"] as const;
const victims = ["router", "home", "other"] as const;
/** Crash immediately, and when the step's record is likely to be stored. */
const delaysMs = [0, 2];
const keys = [1, 16] as const;

/** The home is the participant that receives the list of the others. */
type Side = "home" | "other";
type Fields = Readonly<Record<string, unknown>>;

const shape: Shape = {
  ...{ nodes: 3, routers: 1, control: 1, partitions: 1, logGroups: 2, timing: defaultTiming },
  ...{ copyBounds: profileOf(1).copy, snapshotEvery: 50, logRetainBytes: 1e6, logTailKept: 1000 },
  ...{ routerRequests: 60, ceilingQps: undefined },
};

describe("a transaction interrupted by a crash", () => {
  let world: World;

  function ask(subject: string, body: Fields): Fields {
    const asked: { answer?: Fields } = {};
    const attempt = (): void =>
      world.network.ask("u0", subject, { ...body, deadlineMs: 2000 }, 2500, (outcome) => {
        const answer = outcome.kind === "answer" ? (outcome.body as Fields) : {};
        const code = (answer.fault as Fields | undefined)?.code;
        if (outcome.kind === "answer" && (code === undefined || code === "CONFLICT")) asked.answer = answer;
        else world.clock.after(50, attempt);
      });
    attempt();
    assert.ok(
      waitFor(world, 30_000, () => asked.answer !== undefined),
      `no answer to ${subject}`,
    );
    return asked.answer as Fields;
  }

  const rowOf = (key: number): { readonly money: number; readonly log: readonly string[] } => {
    const row = ask(subjects.query("accounts", "get"), { key }).row as Fields;
    return row.doc as { money: number; log: string[] };
  };

  const held = (): number =>
    world.seatsOf("node").reduce((sum, { store }) => {
      const { from } = lockIndexRange(0, { from: new Uint8Array(0), to: undefined });
      const { to } = lockIndexRange(2 ** 32 - 2, { from: new Uint8Array(0), to: undefined });
      return sum + [...(store?.bare.range(from, to, false) ?? [])].length;
    }, 0);

  before(async () => {
    const hash = await loadHash();
    world = new World({ seed: 7, shape, cast: realCast(hash), trace: new Trace(undefined) });
    world.open();
    const table = { name: "accounts", partitioning: "range", key: { partition: "number" }, splitAt: [15], replicas: 3 };
    ask(subjects.cluster("createTable"), { ...table, ifAbsent: true });
    for (const key of keys) ask(subjects.query("accounts", "put"), { key, doc: { money: 1000, log: [] } });
  });

  after(() => world.close());

  let made = 0;
  for (const step of steps)
    for (const victim of victims)
      it(`is atomic when ${victim} crashes at ${step}`, () => {
        for (const delayMs of delaysMs) {
          const name = `t${++made}`;
          const seen: Record<string, string> = { router: "r1" };
          let hasStruck = false;
          const shards = new Map<string, Side>();
          world.onMessage = (host, actor, message) => {
            for (const phase of phasesIn(message)) {
              if (phase.kind === "prepare") shards.set(actor, phase.others === undefined ? "other" : "home");
              const side = shards.get(actor) ?? "home";
              if (phase.kind === "prepare") seen[side] = host;
              if (hasStruck || `${phase.kind} ${side}` !== step) continue;
              hasStruck = true;
              world.clock.after(delayMs, () => {
                const seat = world.seats.find((one) => one.name === (seen[victim] ?? host));
                if (seat !== undefined) world.crash(seat, `at ${step}`);
              });
            }
          };
          const change = (add: number): Fields => ({ money: { add, min: 0 }, log: { append: name } });
          const ops = keys.map((key, at) => ({ table: "accounts", op: "change", key, change: change(at ? 1 : -1) }));
          assert.deepEqual(ask(subjects.cluster("transact"), { ops, requestId: name }), { committed: true });
          waitFor(world, 5000, () => hasStruck);
          assert.ok(hasStruck, `${step} was not seen`);
          const rows = keys.map(rowOf);
          assert.deepEqual(
            rows.map(({ log }) => log.filter((one) => one === name).length),
            [1, 1],
          );
          assert.equal(
            rows.reduce((sum, { money }) => sum + money, 0),
            2000,
          );
          assert.ok(
            waitFor(world, 20_000, () => held() === 0),
            "rows are still locked",
          );
        }
      });
});

function phasesIn(message: Message): readonly Phase[] {
  if (message.kind !== "exec") return [];
  const { ops } = message as Message & { readonly ops: readonly Op[] };
  return ops.flatMap((op) => (op.op === "write" && op.phase !== undefined ? [op.phase] : []));
}
