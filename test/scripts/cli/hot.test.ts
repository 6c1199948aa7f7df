import assert from "node:assert/strict";
import { hotLines } from "../../../scripts/cli/reshape.js";

describe("foreshard hot", () => {
  it("lists the hottest keys first, and omits idle ones", () => {
    const fragments = [0.04, 3, 90].map((perSecond, fragment) => ({
      ...{ fragment, table: "users", primary: "n1", perSecond },
      keys: [{ key: "ada", share: 1, perSecond }],
    }));
    assert.deepEqual(
      hotLines(fragments).map(([place]) => place),
      ["users/2", "users/1"],
    );
  });
});
