import assert from "node:assert/strict";
import type { Msg } from "nats";
import { createAudit } from "../../../cluster/host/api/audit.js";
import type { LogFields } from "../../../cluster/platform/log.js";
import type { Answer, Inbox } from "../../../cluster/runtime/inbox.js";
import { incomingOf } from "../../../cluster/runtime/incoming.js";
import { pack } from "../../../src/kernel/msgpack.js";

/** JetStream reports an error in an ordinary reply. */
const saying = (body: object): Answer => ({
  kind: "message",
  msg: { data: Buffer.from(JSON.stringify(body)) } as unknown as Msg,
});

describe("audit records", () => {
  const drop = { subject: "foreshard.query._cluster.dropTable", data: pack({ name: "users" }) } as unknown as Msg;
  const refusal = { error: { code: 503, err_code: 10077, description: "maximum bytes exceeded" }, seq: 0 };
  const cases: readonly (readonly [string, Answer, RegExp | undefined])[] = [
    ["stored", saying({ stream: "FORESHARD_AUDIT", seq: 3 }), undefined],
    ["refused", saying(refusal), /maximum bytes exceeded/],
    ["unanswered", { kind: "timeout" }, /unknown/],
    ["unsent", { kind: "unsent", why: "the connection to NATS is down" }, /is down/],
  ];
  for (const [how, answer, why] of cases)
    it(`a record that is ${how} ${why === undefined ? "is not logged" : "is written to the process log in full"}`, () => {
      const logged: LogFields[] = [];
      const inbox = { ask: (_subject, _payload, _options, done) => done(answer) } as Pick<Inbox, "ask"> as Inbox;
      const audit = createAudit({
        inbox,
        router: "r1",
        log: (_level, _event, fields = {}) => void logged.push(fields),
      });
      const decided = audit.asked("dropTable", incomingOf(drop));
      assert.ok(decided !== undefined);
      decided("done");
      assert.equal(logged.length, why === undefined ? 0 : 2);
      for (const { note, ...said } of logged) {
        assert.match(String(said.why), why ?? /^$/);
        assert.match(JSON.stringify(note), /"op":"dropTable","what":\{"name":"users"\}/);
      }
    });
});
