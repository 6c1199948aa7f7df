import assert from "node:assert/strict";
import type { Msg } from "nats";
import { type AuditNote, createAudit } from "../../../cluster/host/api/audit.js";
import type { LogFields } from "../../../cluster/platform/log.js";
import type { Answer, Inbox } from "../../../cluster/runtime/inbox.js";
import { incomingOf } from "../../../cluster/runtime/incoming.js";
import { pack } from "../../../src/base/kernel/msgpack.js";

/** JetStream reports an error in an ordinary reply. */
const saying = (body: object): Answer => ({
  kind: "message",
  msg: { data: Buffer.from(JSON.stringify(body)), string: () => JSON.stringify(body) } as unknown as Msg,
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
      const decided = audit.asked(incomingOf(drop));
      assert.ok(decided !== undefined);
      decided({ dropped: "users" });
      assert.equal(logged.length, why === undefined ? 0 : 2);
      for (const { note, ...said } of logged) {
        assert.match(String(said.why), why ?? /^$/);
        assert.match(JSON.stringify(note), /"op":"dropTable","what":\{"name":"users"\}/);
      }
    });

  it("of a range delete have the table, the range and the number of rows, but no values of the filter", () => {
    const notes: AuditNote[] = [];
    const ask: Inbox["ask"] = (_subject, payload) => void notes.push(JSON.parse(Buffer.from(payload).toString()));
    const audit = createAudit({ inbox: { ask } as Inbox, router: "r1", log: () => undefined });
    const body = { partition: ["a", 1], to: new Date(0), filter: { $tenant: "a", token: "secret" }, cursor: "c" };
    const asked = (op: string) =>
      audit.asked(incomingOf({ subject: `foreshard.query.logins.${op}`, data: pack(body) } as unknown as Msg));
    assert.equal(asked("scan"), undefined);
    asked("deleteRange")?.({ deleted: 7, cursor: "d" });
    asked("deleteRange")?.({ fault: { code: "UNKNOWN_OUTCOME", message: "", detail: { deleted: 2 } } });
    const to = { $date: "1970-01-01T00:00:00.000Z" };
    const range = { table: "logins", tenant: "a", partition: ["a", 1], to, filter: ["token"], continued: true };
    assert.deepEqual(
      notes.map(({ decision, what }) => [decision, what]),
      [
        [undefined, range],
        ["done", { ...range, deleted: 7, more: true }],
        [undefined, range],
        ["UNKNOWN_OUTCOME", { ...range, deleted: 2 }],
      ],
    );
  });
});
