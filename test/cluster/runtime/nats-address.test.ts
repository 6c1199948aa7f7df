import assert from "node:assert/strict";
import type { PeerCertificate } from "node:tls";
import { tlsOptionsOf } from "../../../cluster/runtime/nats-address.js";

describe("the certificate of a NATS server", () => {
  const { tls } = tlsOptionsOf({}, ["tls://192.0.2.1:4222", "192.0.2.2", "nats.example"]);

  for (const [host, subjectaltname, isAccepted] of [
    ["192.0.2.1", "IP Address:192.0.2.1", true],
    ["192.0.2.1", "IP Address:192.0.2.2", true],
    ["192.0.2.1", "IP Address:192.0.2.3", false],
    ["192.0.2.1", "DNS:localhost", false],
    ["127.0.0.1", "DNS:localhost", true],
    ["nats.example", "DNS:nats.example", true],
    ["nats.example", "IP Address:192.0.2.1", false],
  ] as const)
    it(`with ${subjectaltname} is ${isAccepted ? "accepted" : "rejected"} from ${host}`, () => {
      const check = tls?.checkServerIdentity ?? assert.fail();
      assert.equal(check(host, { subject: {}, subjectaltname } as PeerCertificate) === undefined, isAccepted);
    });
});
