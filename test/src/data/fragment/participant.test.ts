import assert from "node:assert/strict";
import * as fc from "fast-check";
import { versionOf } from "../../../../src/data/fragment/record.js";
import { digestOf } from "../../../../src/data/fragment/request-digest.js";
import { claimChangesOf, requiredClaimChanges } from "../../../../src/data/query/claims.js";
import { decodeDocument } from "../../../../src/data/query/document.js";
import type { OpResult } from "../../../../src/data/query/exec.js";
import type { IdempotencyKey, Phase, PhaseReply } from "../../../../src/data/query/phase.js";
import type { IndexDef } from "../../../../src/data/table/table.js";
import { Fragment, idOf, placeOf, stepOf } from "./memory-fragment.js";

const once: IdempotencyKey = { requestId: "r", digest: "abcd", writes: 2 };
const home = placeOf("a");
const prepareHome = (id: string): Phase => ({ kind: "prepare", id, home, others: [placeOf("b")], once });
const prepareOther = (id: string): Phase => ({ kind: "prepare", id, home });
const end = (id: string, committed: boolean): Phase => ({ kind: "end", id, committed });

describe("a transaction participant", () => {
  it("locks rows, blocks other writes, and applies the decision", () => {
    const fragment = new Fragment();
    fragment.write(stepOf("put", "a", { n: 1 }));
    const id = idOf(5);
    assert.deepEqual(fragment.tell(prepareHome(id), stepOf("put", "a", { n: 2 })), { state: "held" });
    assert.deepEqual(fragment.read("a"), { n: 1 });
    assert.equal(fragment.write(stepOf("put", "a", { n: 9 })), "held");
    assert.deepEqual(fragment.tell(end(id, true), stepOf("check", "a")), { state: "committed" });
    assert.deepEqual(fragment.read("a"), { n: 2 });
    assert.equal(fragment.entries, 1, "home remembers until the others know");
    assert.deepEqual(fragment.tell({ kind: "ask", id }, stepOf("check", "a")), {
      ...{ state: "committed", others: [placeOf("b")] },
    });
    fragment.tell({ kind: "forget", id }, stepOf("check", "a"));
    assert.equal(fragment.entries, 0);
    assert.deepEqual(fragment.tell({ kind: "ask", id }, stepOf("check", "a")), { state: "committed" });
    assert.equal((fragment.write(stepOf("put", "a", { n: 9 })) as OpResult).op, "write");
  });

  it("logs a no vote before replying, and never changes it", () => {
    const fragment = new Fragment();
    const asked = idOf(1);
    assert.deepEqual(fragment.tell({ kind: "ask", id: asked }, stepOf("check", "b")), { state: "refused" });
    assert.equal(fragment.logged, 1);
    assert.deepEqual(fragment.tell(prepareOther(asked), stepOf("put", "b", {})), { state: "refused" });
    const judged = fragment.tell(prepareOther(idOf(2)), stepOf("check", "b", undefined, 7));
    assert.ok(judged !== "held" && judged.state === "refused" && judged.why?.code === "CONFLICT");
    assert.equal(fragment.logged, 2);
    fragment.write(stepOf("put", "b", {}));
    assert.equal((fragment.tell(prepareOther(idOf(2)), stepOf("check", "b")) as PhaseReply).state, "refused");
    assert.equal(fragment.entries, 0);
  });

  it("keeps a recorded outcome despite a late proposal for another row", () => {
    const fragment = new Fragment();
    const id = idOf(3);
    fragment.tell(prepareHome(id), stepOf("put", "a", { n: 1 }));
    fragment.tell(prepareOther(id), stepOf("put", "b", { n: 1 }));
    assert.deepEqual(fragment.tell(end(id, false), stepOf("check", "a")), { state: "refused" });
    assert.deepEqual(fragment.tell(end(id, true), stepOf("check", "b")), { state: "refused" });
    assert.deepEqual([fragment.read("a"), fragment.read("b"), fragment.entries], [undefined, undefined, 0]);
  });

  it("lets older transactions wait for younger ones, and never the other way round", () => {
    const fragment = new Fragment();
    fragment.tell(prepareOther(idOf(5)), stepOf("put", "b", { n: 5 }));
    assert.equal(fragment.tell(prepareOther(idOf(4)), stepOf("put", "b", { n: 4 })), "held");
    assert.deepEqual(fragment.tell(prepareOther(idOf(6)), stepOf("put", "b", { n: 6 })), { state: "busy", step: 0 });
  });

  it("shares a read lock among readers and excludes writers", () => {
    const fragment = new Fragment();
    fragment.write(stepOf("put", "b", {}));
    for (const age of [2, 3])
      assert.deepEqual(fragment.tell(prepareOther(idOf(age)), stepOf("check", "b")), { state: "held" });
    assert.equal(fragment.write(stepOf("delete", "b")), "held");
    for (const age of [2, 3]) fragment.tell(end(idOf(age), true), stepOf("check", "b"));
    assert.equal((fragment.write(stepOf("delete", "b")) as OpResult).op, "write");
  });

  it("accepts a change of unique values only if the transaction declares exactly that change", () => {
    const fragment = new Fragment();
    const byMail: IndexDef = { id: 1, name: "by-mail", fields: [["mail"]], unique: "table", values: "v" };
    const read = (stored: Uint8Array | undefined) => (stored === undefined ? undefined : decodeDocument(stored));
    fragment.exchanges = (rows) =>
      claimChangesOf(
        [byMail],
        rows.map(({ position, before, after }) => ({ position, before: read(before), after: read(after) })),
      );
    const step = stepOf("put", "a", { mail: "a@x" });
    const refused = fragment.write(step);
    const wanted =
      typeof refused === "object" && refused.op === "fault" ? requiredClaimChanges(refused.fault) : undefined;
    assert.deepEqual([wanted?.length, fragment.logged], [1, 0]);
    const without = fragment.tell(prepareHome(idOf(1)), step);
    assert.ok(without !== "held" && without.state === "refused" && without.why !== undefined);
    assert.deepEqual(requiredClaimChanges(without.why), wanted);
    const known = { ...prepareHome(idOf(2)), once: { ...once, writes: 1, digest: digestOf("r", [step]) } };
    const phase = { ...known, exchanges: wanted } as Phase;
    assert.deepEqual(fragment.tell(phase, step), { state: "held" });
    fragment.tell(end(idOf(2), true), stepOf("check", "a"));
    const version = versionOf(fragment.replica.lsn, 0);
    assert.deepEqual(fragment.write(stepOf("update", "a", { n: 1 })), { op: "write", versions: [version + 4096] });
    assert.deepEqual(fragment.again("r", step), { op: "write", versions: [version] }, "as the request is remembered");
    const back = fragment.tell({ kind: "prepare", id: idOf(3), home, exchanges: wanted ?? [] }, step) as PhaseReply;
    assert.equal(back.state, "refused", "the row has the value already");
  });

  it("applies a retried request once, and rejects reuse of its id", () => {
    const fragment = new Fragment();
    fragment.tell(prepareHome(idOf(1)), stepOf("put", "a", { n: 1 }));
    fragment.tell(end(idOf(1), true), stepOf("check", "a"));
    assert.deepEqual(fragment.tell(prepareHome(idOf(2)), stepOf("put", "a", { n: 1 })), { state: "repeated" });
    const other: Phase = { ...prepareHome(idOf(3)), once: { ...once, digest: "wxyz" } } as Phase;
    const told = fragment.tell(other, stepOf("put", "a", { n: 7 })) as PhaseReply;
    assert.ok(told.state === "refused" && told.why?.code === "BAD_REQUEST");
  });

  it("reaches one outcome in both fragments despite lost, duplicated and delayed messages", async () => {
    const messages = ["prepareA", "prepareB", "ask", "router"] as const;
    await fc.assert(
      fc.property(fc.array(fc.constantFrom(...messages), { maxLength: 14 }), (order) => {
        const [a, b] = [new Fragment(), new Fragment()];
        const id = idOf(1);
        const said = new Map<string, PhaseReply | "held">();
        let answered = false;
        const settle = (): void => {
          const atHome = a.tell({ kind: "ask", id }, stepOf("check", "a")) as PhaseReply;
          const atOther = b.tell({ kind: "ask", id }, stepOf("check", "b")) as PhaseReply;
          const agreed = atHome.state === "held" ? atOther.state === "held" : atHome.state === "committed";
          const decided = a.tell(end(id, agreed), stepOf("check", "a")) as PhaseReply;
          b.tell(end(id, decided.state === "committed"), stepOf("check", "b"));
        };
        for (const message of order) {
          if (message === "prepareA") said.set("a", a.tell(prepareHome(id), stepOf("put", "a", { n: 1 })));
          else if (message === "prepareB") said.set("b", b.tell(prepareOther(id), stepOf("put", "b", { n: 1 })));
          else if (message === "ask") settle();
          else answered ||= ["a", "b"].every((name) => isYes(said.get(name)));
        }
        settle();
        const isThere = a.read("a") !== undefined;
        assert.equal(b.read("b") !== undefined, isThere);
        if (answered) assert.ok(isThere, "answered, and not there");
        assert.equal(b.entries, 0);
      }),
      { numRuns: 2000 },
    );
  });
});

function isYes(told: PhaseReply | "held" | undefined): boolean {
  return told !== undefined && told !== "held" && (told.state === "held" || told.state === "committed");
}
