import assert from "node:assert/strict";
import { mock } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { silentLog } from "../../../../cluster/platform/log.js";
import { restartRules } from "../../../../cluster/platform/restart-budget.js";
import type { HostHandle } from "../../../../cluster/supervisor/processes/handle.js";
import { Supervisor } from "../../../../cluster/supervisor/processes/supervisor.js";
import { fail, ok } from "../../../../src/base/kernel/fault.js";

describe("supervisor and a full disk", () => {
  afterEach(() => mock.timers.reset());

  it("keeps restarting a node that cannot open its store until there is space", async () => {
    const lastFailure = 2 * restartRules.deaths;
    let starts = 0;
    function openHost(): HostHandle {
      let kill = (): void => undefined;
      const ended = new Promise<string>((resolve) => {
        kill = () => resolve("ended");
      });
      const isFull = ++starts > 1 && starts <= lastFailure;
      const start = async () => (isFull ? fail("DATA_DIR", "full", { diskFull: true }) : ok(undefined));
      return {
        pid: 1,
        prepare: () => undefined,
        ended,
        start,
        kill,
        stop: async () => kill(),
        stats: async () => ok({}),
      };
    }
    const ignore = (): void => undefined;
    const supervisor = new Supervisor([{ id: "n1", role: "node", spec: () => ({}) }], {
      ...{ moduleUrl: "", openHost, restart: "always", log: silentLog, drawIncarnation: () => String(starts) },
      ...{ began: ignore, died: ignore, gaveUp: ignore },
    });
    await supervisor.start();
    mock.timers.enable({ apis: ["setTimeout"] });
    supervisor.kill("n1");
    for (let round = 0; round <= lastFailure; round++) {
      await nextTurn();
      mock.timers.tick(60_000);
    }
    assert.deepEqual([starts, supervisor.hosts()[0]?.pid], [lastFailure + 1, 1]);
  });
});
