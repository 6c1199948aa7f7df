import assert from "node:assert/strict";
import { createAdmissionState } from "../../../actors/node/admission.js";
import { refuseBeyondRates } from "../../../actors/node/rates.js";
import type { Sampling } from "../../../actors/node/sampling.js";
import { tenantCell } from "../../../actors/node/tenants.js";
import { QuotaMeter } from "../../../src/control/quota/meter.js";
import type { Profile } from "../../../src/prediction/forecast/profile.js";
import { addTo, createCounter } from "../../../src/prediction/load/counter.js";

describe("a tenant's load", () => {
  function seriesOf(isLarge: boolean, ...announced: [group: string, table: string][]): string | undefined {
    const counter = createCounter();
    const sampling = { counter, tenants: { note: () => isLarge } } as unknown as Sampling;
    const profiles = new Map(
      announced.map(([group, table]) => [group, { group, targets: [{ table }] } as never as Profile]),
    );
    addTo(
      tenantCell(sampling, profiles, { fragment: 0, table: { id: 1, name: "t" } }, "import", "tenant:a", 1),
      0,
      1,
      1,
    );
    return counter.take()[0]?.group;
  }

  it("is counted in the series that a profile announces it for", () => {
    assert.equal(seriesOf(true, ["import", "other"]), "tenant:a");
    assert.equal(seriesOf(true, ["import", "t"]), "import");
    assert.equal(seriesOf(false, ["tenant:a", "t"], ["import", "t"]), "tenant:a");
  });

  it("does not use up its rate while another quota rejects it", () => {
    const quotas = new QuotaMeter();
    quotas.declare([
      { group: "tenant:*", perSecond: 5, keys: [] },
      { group: "import", perSecond: 1, keys: [] },
    ]);
    const refused: number[] = [];
    const sampling = { refused: (count: number) => refused.push(count) };
    const admission = createAdmissionState();
    const state = {
      config: {},
      admission,
      sampling,
      services: { quotas },
      shards: new Map(),
      jobs: new Map(),
    } as never;
    const job = { parts: [{ fragment: 0, ops: [{ op: "get" }] }], results: [[]], divided: { tenants: ["tenant:a"] } };
    for (const group of ["import", "app"])
      for (let attempt = 0; attempt < 5; attempt++)
        refuseBeyondRates(state, 1, { ...job, flows: [{ group }] } as never, 0);
    assert.deepEqual(refused, [0, 1, 1, 1, 1, 0, 0, 0, 0, 1]);
  });
});
