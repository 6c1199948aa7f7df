import assert from "node:assert/strict";
import { withSpeed } from "../../../../tools/lab/live/machine-speed.js";

describe("machine speed", () => {
  it("measures a speed even if the work ends at once", async () => {
    const { result, speed } = await withSpeed(async () => "done");
    assert.equal(result, "done");
    assert.ok(speed > 0 && Number.isFinite(speed), `${speed}`);
  });
});
