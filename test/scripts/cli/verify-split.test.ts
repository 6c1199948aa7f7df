import assert from "node:assert/strict";
import { compare } from "../../../scripts/cli/verify.js";

function line(fragment: number, lsn: number, verifiedLsn: number, bytes = 0): object {
  return { fragment, primary: "n1", lsn, bytes, copies: 1, verified: { lsn: verifiedLsn, agree: ["n1"], differ: [] } };
}

let nodeState = "up";

/** Answers the polls in order, and cancels the command at the last. `begun` lists the requests after each poll. */
async function run(...polls: object[][]): Promise<{ results: unknown[]; begun: number[][] }> {
  const stop = new AbortController();
  const begun: number[][] = [];
  const verify = async (_table: string, fragment: number, begin: boolean): Promise<unknown> => {
    if (begin) return begun.at(-1)?.push(fragment);
    begun.push([]);
    if (polls.length === 1) stop.abort();
    return polls.shift();
  };
  const nodes = async () => ({ nodes: [{ state: nodeState }] });
  const lines = await compare({ cluster: { verify, nodes } } as never, "users", undefined, { json: true }, stop.signal);
  return { results: lines.map(({ result, verified }) => (result === "same" ? verified?.lsn : result)), begun };
}

describe("verify", () => {
  it("waits for a new comparison of a fragment that the first reply lacked", async () => {
    const { results } = await run(
      [line(0, 10, 5)],
      [line(0, 11, 11), line(16, 10, 5)],
      [line(0, 11, 11), line(16, 12, 12)],
    );
    assert.deepEqual(results, [11, 12]);
  });

  it("compares a fragment again after it has absorbed another", async () => {
    const { results } = await run([line(0, 10, 5), line(16, 10, 5)], [line(0, 12, 11)], [line(0, 13, 13)]);
    assert.deepEqual(results, [13]);
  });

  it("repeats a comparison that a move left incomplete, but not while a node is down", async () => {
    const polls = () => [[line(0, 10, 5)], [{ ...line(0, 11, 11), copies: 2 }], [line(0, 12, 11)], [line(0, 13, 13)]];
    nodeState = "down";
    assert.deepEqual((await run(...polls())).results, ["not all answered"]);
    nodeState = "up";
    assert.deepEqual((await run(...polls())).results, [13]);
    assert.deepEqual((await run(...polls().slice(0, 3))).results, ["not all answered"]);
  });

  it("compares large fragments one after another, and begins none after it is cancelled", async () => {
    const poll = (done: number) => [0, 1, 2].map((at) => (at < done ? line(at, 11, 11, 1e9) : line(at, 10, 5, 1e9)));
    assert.deepEqual(await run(poll(0), poll(1), poll(2)), {
      results: [11, 11, "not compared in time"],
      begun: [[0], [1], []],
    });
  });
});
