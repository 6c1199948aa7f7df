import assert from "node:assert/strict";
import type { Msg } from "nats";
import type { Answer, Inbox } from "../../../../cluster/runtime/inbox.js";
import { readAudit } from "../../../../cluster/supervisor/api/handlers.js";
import { must, refused } from "../../../results.js";

const saying = (body: object): Answer => ({
  kind: "message",
  msg: { data: Buffer.from(JSON.stringify(body)) } as unknown as Msg,
});
const gone = saying({ error: { code: 404, err_code: 10037, description: "no message found" } });

/** An audit stream of three records; reading the second has the given outcome. */
function streamWith(second: Answer): Inbox {
  const note = (seq: number) => ({ message: { seq, data: Buffer.from(`{"op":"op${seq}"}`).toString("base64") } });
  const ask: Inbox["ask"] = (subject, payload, _options, done) => {
    if (subject.includes("STREAM.INFO")) return done(saying({ created: "x", state: { first_seq: 1, last_seq: 3 } }));
    const { seq } = JSON.parse(Buffer.from(payload).toString()) as { seq: number };
    done(seq === 2 ? second : saying(note(seq)));
  };
  return { ask } as Inbox;
}

describe("the audit log", () => {
  it("skips a deleted record, and fails rather than return a partial result after a timeout", async () => {
    const read = must(await readAudit(streamWith(gone), { limit: 50 }));
    assert.deepEqual(read, {
      acts: [
        { seq: 3, op: "op3" },
        { seq: 1, op: "op1" },
      ],
      next: null,
    });
    for (const silent of [{ kind: "timeout" }, { kind: "nobody" }, saying({ error: { code: 503 } })] as const)
      refused(await readAudit(streamWith(silent), { limit: 50 }), "UNAVAILABLE", /try again/);
  });
});
