import assert from "node:assert/strict";
import { Server } from "node:net";
import { mock } from "node:test";
import { freePorts } from "../../../cluster/nats-server/ports.js";

describe("free ports", () => {
  afterEach(() => mock.restoreAll());

  it("are distinct, and exclude the one that was chosen with --port", async () => {
    const offered = [40_001, 40_000, 40_001, 40_002];
    mock.method(Server.prototype, "address", () => ({ port: offered.shift() }));
    assert.deepEqual(await freePorts(2, 40_000), [40_001, 40_002]);
  });
});
