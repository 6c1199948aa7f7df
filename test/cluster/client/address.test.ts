import assert from "node:assert/strict";
import { addressOf } from "../../../cluster/client/address.js";
import { must } from "../../results.js";

describe("the server that a client prefers", () => {
  for (const [servers, isFirst] of [
    ["127.0.0.1:4222,localhost:4223,[::1]:4224", true],
    ["east:4222,west:4222,north:4222", false],
    ["127.0.0.1:4222,west:4222", false],
  ] as const)
    it(`is ${isFirst ? "the first" : "any"} of ${servers}`, async () => {
      assert.equal(must(await addressOf(servers)).isNearestFirst ?? false, isFirst);
    });
});
