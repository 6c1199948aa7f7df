import assert from "node:assert/strict";
import { openEdgeWorld } from "../../../cluster/client/edge-world.js";
import { createBoundary } from "../../../cluster/platform/boundary.js";
import { pack } from "../../../src/base/kernel/msgpack.js";
import { subjects } from "../../../src/base/names/subjects.js";

describe("the client library's router", () => {
  it("emits one warning for repeated replies that it rejects", async () => {
    let deliver: (message: object) => void;
    let onRepeated: () => void;
    const repeated = new Promise<void>((resolve) => {
      onRepeated = resolve;
    });
    let requests = 0;
    const connection = {
      inboxPrefix: "_INBOX",
      isUp: () => true,
      onChange: () => () => undefined,
      onError: () => () => undefined,
      subscribe(_subject: string, listener: typeof deliver): object {
        deliver = listener;
        return { unsubscribe: () => undefined };
      },
      boundary: createBoundary(),
      maxBodyBytes: () => 1024,
      publish(_subject: string, _data: Uint8Array, reply: string): void {
        if (++requests === 3) onRepeated();
        setImmediate(deliver, { subject: reply, data: pack(17) });
      },
    };
    const warnings: string[] = [];
    const onWarning = ({ code, message }: NodeJS.ErrnoException): void => {
      if (code === "FORESHARD_MESSAGE_REJECTED") warnings.push(message);
    };
    process.on("warning", onWarning);
    const world = await openEdgeWorld(connection as never);
    world.ask(subjects.cluster("transact"), { ops: [{ op: "get", table: "users", key: "a" }] }, () => undefined);
    await repeated;
    await world.close();
    process.off("warning", onWarning);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0] ?? "", /locations: not a map/);
  });
});
