import assert from "node:assert/strict";
import { importRevocations, revokeCredentials } from "../../../../actors/leader/revocations.js";
import { encodeLocations } from "../../../../src/api/protocol/location-codec.js";
import { applyEvent, emptyView } from "../../../../src/control/ledger/fold.js";
import {
  isRevoked,
  maxCredentialLifetimeMs,
  maxRevocations,
  maxRevocationsById,
  revocationKey,
  revokedAtMs,
} from "../../../../src/control/ledger/revocations.js";
import { copyView, cutSnapshot, decodeSnapshot, encodeSnapshot } from "../../../../src/control/ledger/snapshot.js";
import type { ClusterView } from "../../../../src/control/ledger/view.js";
import { must, refused } from "../../../results.js";

const currentView = (): ClusterView => ({ ...emptyView(0), clusterVersion: 4 });

function evaluate(view: ClusterView, timeMs: number, tenant: string, id?: string) {
  const request = { kind: "revokeCredentials", key: revocationKey(tenant, id), isById: id !== undefined } as const;
  return revokeCredentials(view, request, timeMs);
}

function revoke(...given: Parameters<typeof evaluate>): void {
  for (const event of must(evaluate(...given))) applyEvent(given[0], event);
}

describe("revocations of tenant credentials", () => {
  it("cover one credential, or those that the tenant was issued until then", () => {
    const view = currentView();
    revoke(view, 1000, "acme");
    revoke(view, 1000, "zeta", "k1");
    const revoked = (tenant: string, id: string, issuedAtMs: number) => isRevoked(view, { tenant, id, issuedAtMs });
    assert.deepEqual([revoked("acme", "k1", 1000), revoked("acme", "k1", 1001)], [true, false]);
    assert.deepEqual([revoked("zeta", "k1", 5000), revoked("zeta", "k2", 0)], [true, false]);
    assert.equal(revoked("zetak", "1", 1), false);
  });

  it("advance even if the leader's clock goes back", () => {
    const view = currentView();
    revoke(view, 1000, "acme");
    const credential = { tenant: "acme", id: "k", issuedAtMs: revokedAtMs(view, "acme") + 1 };
    assert.equal(isRevoked(view, credential), false);
    revoke(view, 500, "acme");
    assert.equal(isRevoked(view, credential), true);
  });

  it("are forgotten only after the credentials have expired", () => {
    const view = currentView();
    revoke(view, 1000, "acme");
    revoke(view, 1000, "again");
    revoke(view, 1000 + maxCredentialLifetimeMs, "again");
    assert.equal(revokedAtMs(view, "acme"), 1000);
    revoke(view, 1.5 * maxCredentialLifetimeMs, "zeta");
    assert.deepEqual([revokedAtMs(view, "acme"), revokedAtMs(view, "again") > 0], [0, true]);
  });

  it("of 10,000 tenants with long names fit in one part of a snapshot, and are not sent to clients", () => {
    const view = currentView();
    const tenant = (at: number): string => `${"t".repeat(1000)}${at}`;
    for (let at = 0; at < 10_000; at++) revoke(view, 1.8e12 + at, tenant(at));
    assert.equal(cutSnapshot(view).length, 1);
    const loaded = must(decodeSnapshot(encodeSnapshot(copyView(view))));
    assert.deepEqual(encodeSnapshot(loaded), encodeSnapshot(view));
    assert.deepEqual([revokedAtMs(loaded, tenant(9999)), revokedAtMs(loaded, tenant(10_000))], [1.8e12 + 9999, 0]);
    assert.deepEqual(encodeLocations(view, 0), encodeLocations(currentView(), 0));
  });

  it("are bounded, with room left for whole tenants", () => {
    const view = currentView();
    const fill = (size: number): void => {
      for (let at = view.revocations.size; at < size; at++) view.revocations.set(`${at}`, { atMs: 1, untilMs: 9000 });
    };
    fill(maxRevocationsById);
    refused(evaluate(view, 1000, "acme", "k"), "NOT_POSSIBLE", /omit id/);
    revoke(view, 1000, "acme");
    fill(maxRevocations);
    refused(evaluate(view, 1000, "zeta"), "NOT_POSSIBLE", /50000 revocations/);
    revoke(view, 2000, "acme");
    revoke(view, 9001, "zeta");
  });

  it("are imported only if they are later, current and not from the future", () => {
    const view = currentView();
    const nowMs = 2 * maxCredentialLifetimeMs;
    const imported = (...entries: [tenant: string, atMs: number][]) => {
      const revocations = entries.map(([tenant, atMs]): [string, number] => [revocationKey(tenant, undefined), atMs]);
      return importRevocations(view, { kind: "importRevocations", revocations }, nowMs);
    };
    revoke(view, nowMs - 5, "acme");
    const events = must(imported(["acme", nowMs - 9], ["zeta", nowMs - 1], ["zeta", nowMs - 2], ["expired", 1]));
    for (const event of events) applyEvent(view, event);
    assert.deepEqual(
      ["acme", "zeta", "expired"].map((tenant) => revokedAtMs(view, tenant)),
      [nowMs - 5, nowMs - 1, 0],
    );
    assert.deepEqual(must(imported(["zeta", nowMs - 1])), []);
    refused(imported(["acme", 2 * nowMs]), "BAD_REQUEST", /clock/);
  });
});
