// What docs/operate/security.md promises about limits and certificates.

import assert from "node:assert/strict";
import type { Dispatcher } from "../../actors/router/dispatcher.js";
import { createRequestTracker } from "../../actors/router/request-tracker.js";
import {
  defaultUserLimits,
  maxTenantConnections,
  maxTenantSubscriptions,
  maxUsers,
  seatLimits,
  seatNumbers,
} from "../../cluster/nats-server/accounts.js";
import { tlsFilesOf } from "../../cluster/nats-server/tls.js";
import { tenantOperations } from "../../src/api/protocol/tenant-operations.js";
import { seededRandom } from "../../src/base/kernel/random.js";
import {
  clockMarginMs,
  maxCredentialLifetimeMs,
  maxRevocations,
  maxRevocationsById,
} from "../../src/control/ledger/revocations.js";
import { Bench, faultOf, unwrap } from "../cluster/nats-server/support.js";
import { drawCertificates } from "../e2e/certificates.js";
import { pageText } from "../project/docs/pages.js";

const dayMs = 86_400_000;
const text = (count: number): string => count.toLocaleString("en");

describe("the manual on security", () => {
  it("gives the limits of users, tenant credentials and revocations", () => {
    const { maxConnections, maxSubscriptions, maxPayloadBytes } = defaultUserLimits;
    const large = seatNumbers.filter((seat) => seatLimits(seat).maxConnections > maxConnections);
    const { role, ttlMs } = tenantOperations.addTenantCredential.body.parse({ tenant: "acme" });
    const page = pageText("docs/operate/security.md");
    for (const phrase of [
      `up to ${maxUsers} users, of which ${large.length} may`,
      `each user to ${maxConnections} connections`,
      `${text(maxSubscriptions)} subscriptions per connection and ${maxPayloadBytes / 2 ** 20} MiB per message`,
      `\`${role}\` (default)`,
      `${ttlMs / dayMs} days by default, and at most ${maxCredentialLifetimeMs / dayMs}`,
      `kept for ${(maxCredentialLifetimeMs + clockMarginMs) / dayMs} days`,
      `There can be ${text(maxRevocations)}, of which ${text(maxRevocationsById)} may`,
      `${text(maxTenantConnections)} connections for tenant credentials, each with up to ${maxTenantSubscriptions}`,
    ])
      assert.ok(page.includes(phrase), phrase);
  });

  it("gives one user three quarters of a router's slots and a small reserve, which leaves room for others", () => {
    const tracker = createRequestTracker({} as Dispatcher, { maxRequests: 64 });
    const context = { nowMs: 0, wallMs: 0, random: seededRandom(1) };
    const admitted = (user: string, reserveAccess: number): number => {
      const caller = { user, group: user, trace: undefined, arrival: undefined, reserveAccess };
      return Array.from({ length: 64 }).filter(() => tracker.admit("inbox" as never, caller, context).ok).length;
    };
    assert.deepEqual([admitted("ann", 0), admitted("ann", 1), admitted("bob", 0)], [48, 4, 12]);
  });

  it("rejects unreadable, expired and mismatched certificate files", async () => {
    const bench = new Bench();
    try {
      const { server, client, expired } =
        (await drawCertificates(await bench.folder())) ?? assert.fail("install openssl");
      unwrap(await tlsFilesOf({ tlsCert: server.cert, tlsKey: server.key }));
      for (const [tlsCert, tlsKey, why] of [
        [`${server.cert}.absent`, server.key, /certificate .* cannot be read/],
        [server.cert, `${server.key}.absent`, /key .* cannot be read/],
        [expired.cert, expired.key, /expired on/],
        [server.cert, client.key, /does not match/],
      ] as const)
        assert.match(faultOf(await tlsFilesOf({ tlsCert, tlsKey })).message, why);
    } finally {
      await bench.close();
    }
  });
});
