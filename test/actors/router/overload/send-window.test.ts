import assert from "node:assert/strict";
import type { Call } from "../../../../actors/router/call.js";
import { SendWindow } from "../../../../actors/router/overload/send-window.js";

describe("send window", () => {
  const call = (maybeDone: boolean): Call => ({ maybeDone, operation: { group: "g" } }) as Call;

  it("lets retries of writes with an unknown outcome pass the queue, up to twice the limit", () => {
    const window = new SendWindow("write");
    while (window.enter(call(false)));
    assert.equal(window.inFlight, window.limit.value);
    while (window.enter(call(true)));
    assert.equal(window.inFlight, 2 * window.limit.value);
  });
});
