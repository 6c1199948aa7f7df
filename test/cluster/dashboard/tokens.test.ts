import assert from "node:assert/strict";
import { viewerToken } from "../../../cluster/dashboard/page.js";
import { must } from "../../results.js";

describe("a shared viewer token", () => {
  it("applies on every address, without a data folder", async () => {
    for (const isLoopback of [true, false])
      assert.equal(must(await viewerToken("/nonexistent", isLoopback, "0123456789abcdef\n")), "0123456789abcdef");
  });

  it("is rejected if it is short or cannot be sent in a URL or cookie", async () => {
    for (const given of ["", "short", "0123456789abcdef; Path=/"]) {
      const token = await viewerToken("/nonexistent", true, given);
      assert.match(token.ok ? "" : token.fault.message, /FORESHARD_PAGE_TOKEN must be 16 to 256/);
    }
  });
});
