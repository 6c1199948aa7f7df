import assert from "node:assert/strict";
import { program } from "../../../scripts/cli/program.js";

describe("foreshard controller", () => {
  it("rejects bad options before it connects", async () => {
    const valid = {
      "stateful-set": "data",
      pods: "0..2",
      keep: "main-0-n1",
      "api-server": "https://127.0.0.1:1",
      "service-account": "/nonexistent",
    };
    const cases: readonly (readonly [object, RegExp])[] = [
      [{ "stateful-set": "../pods" }, /--stateful-set must be a name/],
      [{ pods: "3..2" }, /--pods must be a range/],
      [{ pods: "3" }, /--pods must be a range/],
      [{ keep: "," }, /--keep must be node names/],
      [{ "api-server": "http://127.0.0.1:1" }, /--api-server must be an https URL/],
      [{}, /\/nonexistent .*token/],
    ];
    for (const [change, message] of cases) {
      const words = [
        "controller",
        ...Object.entries({ ...valid, ...change }).map(([name, text]) => `--${name}=${text}`),
      ];
      await assert.rejects((await program(words)).parseAsync(words, { from: "user" }), message);
    }
  });
});
