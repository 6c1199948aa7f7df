import assert from "node:assert/strict";
import { readMessage } from "../../../cluster/runtime/stream-reads.js";

describe("reading an old log record", () => {
  it("requests the record and its confirmation in one round trip", () => {
    let requests = 0;
    const inbox = { ask: () => void requests++ };
    void readMessage(inbox as never, "LOG", { seq: 1, next_by_subj: "log" }, 1000);
    assert.equal(requests, 2);
  });
});
