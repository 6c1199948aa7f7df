// The commit decision for every kind of vote.

import assert from "node:assert/strict";
import { type Ballot, decide, type Vote } from "../../../actors/router/transactions/decision.js";
import { fault } from "../../../src/base/kernel/fault.js";

const votesAt = (step: number) =>
  ({
    pending: { kind: "pending" },
    yes: { kind: "prepared" },
    repeated: { kind: "repeated" },
    busy: { kind: "busy", why: fault("UNAVAILABLE", "") },
    stale: { kind: "stale" },
    no: { kind: "rejected", step, why: fault("CONFLICT", "") },
    silent: { kind: "failed", why: fault("UNKNOWN_OUTCOME", ""), maybePrepared: true },
    forbidden: { kind: "failed", why: fault("FORBIDDEN", ""), maybePrepared: false },
  }) satisfies Record<string, Vote>;
type Name = keyof ReturnType<typeof votesAt>;

const parts = ["check", "home", "index"];

function outcomeOf(...names: Name[]): string {
  const ballots = names.map(
    (name, at): Ballot => ({ vote: votesAt(at)[name], firstStep: at, deduplicates: at === 1, isIndex: at === 2 }),
  );
  const decision = decide(ballots, 2);
  if (decision.kind !== "abort") return decision.kind;
  const part = parts[ballots.findIndex(({ vote }) => vote === decision.cause)];
  return `${decision.isCertain ? "abort" : "propose abort"} for ${part}`;
}

describe("the commit decision", () => {
  const table: readonly (readonly [check: Name, home: Name, index: Name, outcome: string])[] = [
    ["yes", "yes", "yes", "commit"],
    ["yes", "yes", "pending", "wait"],
    ["no", "yes", "pending", "abort for check"],
    ["no", "pending", "yes", "wait"],
    ["no", "repeated", "pending", "abort for home"],
    ["no", "busy", "yes", "abort for home"],
    ["no", "silent", "yes", "abort for home"],
    ["no", "stale", "yes", "abort for check"],
    ["no", "no", "no", "abort for check"],
    ["pending", "no", "yes", "wait"],
    ["busy", "pending", "pending", "abort for check"],
    ["silent", "yes", "pending", "wait"],
    ["silent", "yes", "yes", "propose abort for check"],
    ["pending", "forbidden", "pending", "abort for home"],
    ["forbidden", "pending", "yes", "wait"],
    ["yes", "yes", "no", "propose abort for index"],
    ["yes", "stale", "no", "abort for home"],
  ];
  for (const [check, home, index, outcome] of table)
    it(`check ${check}, home ${home}, index ${index}: ${outcome}`, () =>
      assert.equal(outcomeOf(check, home, index), outcome));

  it("commits only if all agree, waits only for a pending vote, and aborts alone only if recovery would", () => {
    const names = Object.keys(votesAt(0)) as Name[];
    for (const votes of names.flatMap((a) => names.flatMap((b) => names.map((c) => [a, b, c])))) {
      const outcome = outcomeOf(...votes);
      const mayCommit = votes.slice(0, 2).every((vote) => ["yes", "pending", "silent"].includes(vote));
      assert.equal(
        outcome === "commit",
        votes.every((vote) => vote === "yes"),
        String(votes),
      );
      assert.ok(outcome !== "wait" || votes.includes("pending"), String(votes));
      assert.ok(!outcome.startsWith("abort") || !mayCommit, String(votes));
    }
  });
});
