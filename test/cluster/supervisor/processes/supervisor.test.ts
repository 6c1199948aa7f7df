import { deepStrictEqual, match, notStrictEqual, ok, strictEqual } from "node:assert";
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { until } from "../../../../cluster/nats-server/until.js";
import { RestartBudget } from "../../../../cluster/platform/restart-budget.js";
import type { OpenHost } from "../../../../cluster/supervisor/processes/handle.js";
import { openProcess } from "../../../../cluster/supervisor/processes/process-handle.js";
import { sharedThreads } from "../../../../cluster/supervisor/processes/shared-thread.js";
import {
  type HostPlan,
  type HostRole,
  Supervisor,
  type SupervisorWiring,
} from "../../../../cluster/supervisor/processes/supervisor.js";
import { openThread } from "../../../../cluster/supervisor/processes/thread-handle.js";
import { hangMs } from "../../../hang.js";
import { Bench, faultOf, isAlive, unwrap } from "../../nats-server/support.js";
import type { FakeSpec } from "./fake-host.js";

const moduleUrl = new URL("./fake-host.js", import.meta.url).href;
const doors: Readonly<Record<string, OpenHost>> = {
  threads: openThread,
  "a shared thread": sharedThreads({ maxThreads: 1 }),
  processes: openProcess,
};

interface Trial {
  readonly supervisor: Supervisor;
  readonly deaths: string[];
  readonly givenUp: string[];
  readonly logged: string[];
  journal(): Promise<string[]>;
}

for (const [isolation, openHost] of Object.entries(doors)) {
  describe(`supervisor with ${isolation}`, () => {
    const bench = new Bench();
    const running: Supervisor[] = [];
    afterEach(async () => {
      await Promise.all(running.splice(0).map((supervisor) => supervisor.stop()));
    });
    after(() => bench.close());

    async function trial(
      hosts: readonly (readonly [string, HostRole])[],
      more: Partial<FakeSpec> = {},
      restart: SupervisorWiring["restart"] = "always",
      watch: Partial<Pick<SupervisorWiring, "log" | "began">> = {},
    ): Promise<Trial> {
      const path = join(await bench.folder(), "journal");
      const deaths: string[] = [];
      const givenUp: string[] = [];
      const logged: string[] = [];
      let lives = 0;
      const supervisor = new Supervisor(
        hosts.map(([id, role]) => ({
          id,
          role,
          isLate: id === "late",
          spec: (incarnation): FakeSpec => ({ id, incarnation, journal: path, ...more }),
        })),
        {
          moduleUrl,
          openHost,
          restart,
          log: (_level, event, fields) => void logged.push(`${event}: ${fields?.why}`),
          drawIncarnation: () => `life-${lives++}`,
          began: () => undefined,
          ...watch,
          died: ({ id }, incarnation) => deaths.push(`${id} ${incarnation}`),
          gaveUp: (_plan, why) => givenUp.push(why),
        },
      );
      running.push(supervisor);
      const journal = async () => (await readFile(path, "utf8")).trim().split("\n");
      return { supervisor, deaths, givenUp, logged, journal };
    }

    it("starts all hosts, forwards their reports, and stops routers, then control, then nodes", async () => {
      const { supervisor, journal, deaths } = await trial([
        ["c1", "control"],
        ["n1", "node"],
        ["r1", "router"],
      ]);
      unwrap(await supervisor.start());
      const lines = supervisor.hosts();
      const stats = await supervisor.stats(2000);
      for (const { id, pid, incarnation } of lines) {
        ok(isAlive(pid));
        const told = stats.get(id);
        ok(told?.ok);
        deepStrictEqual(told.value, { id, incarnation });
      }
      await supervisor.stop();
      deepStrictEqual((await journal()).slice(-3), ["stop r1", "leave c1", "stop n1"]);
      deepStrictEqual(deaths, []);
      if (isolation === "processes") for (const { pid } of lines) ok(!isAlive(pid));
    });

    it("starts deferred hosts on request, and retries if they fail", async () => {
      const { supervisor, givenUp, journal } = await trial([
        ["n1", "node"],
        ["late", "control"],
      ]);
      unwrap(await supervisor.start());
      deepStrictEqual(await journal(), ["start n1"]);
      supervisor.startLate();
      strictEqual(
        supervisor.hosts().every(({ pid }) => isAlive(pid)),
        true,
      );
      ok(await until(async () => (await journal()).includes("start late"), hangMs));
      supervisor.kill("late");
      ok(await until(async () => (await journal()).filter((line) => line === "start late").length === 2, hangMs));
      const broken = await trial([["late", "control"]], { refuse: "this cannot be" }, "never");
      unwrap(await broken.supervisor.start());
      broken.supervisor.startLate();
      ok(await until(async () => broken.givenUp.length === 1, hangMs));
      match(broken.givenUp[0] ?? "", /late died/);
      ok(await until(() => broken.logged.includes("hostRestartFailed: this cannot be"), hangMs), broken.logged.join());
      deepStrictEqual(givenUp, []);
    });

    it("adds and removes hosts at run time, and reports those it no longer restarts", async () => {
      const { supervisor, journal, givenUp } = await trial([["n1", "node"]], {}, "never");
      unwrap(await supervisor.start());
      const path = join(await bench.folder(), "other");
      const plan = (id: string): HostPlan => ({
        id,
        role: "node",
        spec: (incarnation): FakeSpec => ({ id, incarnation, journal: path }),
      });
      unwrap(await supervisor.add(plan("n2")));
      supervisor.kill("n1");
      ok(await until(async () => givenUp.length > 0, hangMs));
      deepStrictEqual(
        supervisor.hosts().map(({ id, isGivenUp }) => [id, isGivenUp]),
        [
          ["n1", true],
          ["n2", false],
        ],
      );
      await supervisor.leave("n2");
      supervisor.forget("n2");
      deepStrictEqual(
        supervisor.hosts().map(({ id }) => id),
        ["n1"],
      );
      match((await journal())[0] ?? "", /n1/);
      await supervisor.stop();
      strictEqual(faultOf(await supervisor.add(plan("n3"))).code, "UNAVAILABLE");
    });

    it("restarts a killed host as a new incarnation, and announces the death of the old one", async () => {
      const { supervisor, deaths } = await trial([
        ["n1", "node"],
        ["n2", "node"],
      ]);
      unwrap(await supervisor.start());
      const [before, other] = supervisor.hosts();
      ok(supervisor.kill("n1"));
      const isBack = () => {
        const now = supervisor.hosts()[0];
        return now !== undefined && now.pid !== 0 && now.incarnation !== before?.incarnation;
      };
      ok(await until(isBack, hangMs), "it did not come back");
      deepStrictEqual(deaths, [`n1 ${before?.incarnation}`]);
      deepStrictEqual(supervisor.hosts()[1], other);
      strictEqual(supervisor.kill("n9"), false);
    });

    it("does not report a restart as failed if a stop interrupts it", async () => {
      const told: string[] = [];
      let lives = 0;
      let stopped: Promise<void> | undefined;
      const { supervisor } = await trial([["n1", "node"]], {}, "always", {
        log: (_level, event) => told.push(event),
        began: () => {
          if (++lives === 2) stopped = supervisor.stop();
        },
      });
      unwrap(await supervisor.start());
      supervisor.kill("n1");
      ok(await until(() => stopped !== undefined, hangMs));
      await stopped;
      deepStrictEqual(
        told.filter((event) => event !== "hostRestarted"),
        ["hostDied"],
      );
    });

    it("restarts a host that reports a failure", async () => {
      const failFile = join(await bench.folder(), "fail");
      const { supervisor, deaths } = await trial([["n1", "node"]], { failFile });
      unwrap(await supervisor.start());
      await writeFile(failFile, "");
      ok(await until(() => deaths.length >= 2, hangMs), "it was not started again");
    });

    it("only reports a dead host if restarts are disabled", async () => {
      const { supervisor, givenUp } = await trial([["n1", "node"]], {}, "never");
      unwrap(await supervisor.start());
      supervisor.kill("n1");
      ok(await until(() => givenUp.length === 1, hangMs));
      match(givenUp[0] ?? "", /n1 died/);
      strictEqual(supervisor.hosts()[0]?.pid, 0);
    });

    it("returns the error of a host that cannot start, and stops the others", async () => {
      const { supervisor, deaths } = await trial([["n1", "node"]], { refuse: "this cannot be" });
      const refused = faultOf(await supervisor.start());
      deepStrictEqual(refused, { code: "CONFIG", message: "this cannot be" });
      deepStrictEqual(deaths, []);
      strictEqual(supervisor.hosts()[0]?.pid, 0);
    });

    it("shuts a host down gracefully before restarting it", async () => {
      const { supervisor, journal, deaths } = await trial([["n1", "node"]]);
      unwrap(await supervisor.start());
      const before = supervisor.hosts()[0];
      unwrap(await supervisor.restart("n1"));
      notStrictEqual(supervisor.hosts()[0]?.incarnation, before?.incarnation);
      deepStrictEqual(await journal(), ["start n1", "leave n1", "start n1"]);
      deepStrictEqual(deaths, []);
    });

    it("does not start a host again if it is stopped during a restart", async () => {
      const { supervisor, journal } = await trial([["n1", "node"]]);
      unwrap(await supervisor.start());
      const [restarted] = await Promise.all([supervisor.restart("n1"), supervisor.stop()]);
      deepStrictEqual([restarted.ok, await journal()], [false, ["start n1", "leave n1"]]);
    });

    it("kills a host that exceeds its stop timeout", async () => {
      const handle = openHost("n1", moduleUrl);
      const journal = join(await bench.folder(), "journal");
      unwrap(await handle.start({ id: "n1", incarnation: "x", journal, hangAtStop: true } satisfies FakeSpec, 5000));
      await handle.stop(false, 200);
      ok(await until(() => handle.ended.then(() => true), hangMs));
    });
  });
}

describe("supervisor: processes", () => {
  const bench = new Bench();
  after(() => bench.close());

  it("exit when the supervisor is killed", async () => {
    const journal = join(await bench.folder(), "journal");
    const script = `
      import { openProcess } from ${JSON.stringify(new URL("../../../../cluster/supervisor/processes/process-handle.js", import.meta.url).href)};
      const door = openProcess("n1", ${JSON.stringify(moduleUrl)});
      await door.start({ id: "n1", incarnation: "x", journal: ${JSON.stringify(journal)} }, 5000);
      console.log(door.pid);`;
    const owner = spawn(process.execPath, ["--input-type=module", "-e", script], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    const pid = await new Promise<number>((resolve) => owner.stdout.once("data", (text) => resolve(Number(text))));
    ok(isAlive(pid));
    owner.kill("SIGKILL");
    ok(await until(() => !isAlive(pid), hangMs), "it outlived its parent");
  });
});

describe("a temporary folder", () => {
  const bench = new Bench();
  after(() => bench.close());

  it("is removed however its process exits", async () => {
    const kept = await bench.folder();
    const folder = join(kept, "gone");
    const script = `
      import { mkdirSync, writeFileSync } from "node:fs";
      import { removeOnExit } from ${JSON.stringify(new URL("../../../../cluster/nats-server/guard.js", import.meta.url).href)};
      mkdirSync(${JSON.stringify(folder)});
      writeFileSync(${JSON.stringify(join(folder, "data"))}, "");
      removeOnExit(${JSON.stringify(folder)});
      console.log("there");`;
    const owner = spawn(process.execPath, ["--input-type=module", "-e", script], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    await new Promise((resolve) => owner.stdout.once("data", resolve));
    ok(existsSync(folder));
    owner.kill("SIGKILL");
    ok(await until(() => !existsSync(folder), hangMs), "it was left behind");
    ok(existsSync(kept));
  });
});

describe("restart budget", () => {
  const rules = { firstMs: 10, maxMs: 100, deaths: 6, windowMs: 1000 };

  it("backs off after each crash up to a maximum, then gives up", () => {
    const budget = new RestartBudget(rules, () => 1);
    deepStrictEqual(
      [0, 1, 2, 3, 4, 5, 6].map((at) => budget.nextMs(at)),
      [10, 20, 40, 80, 100, 100, undefined],
    );
  });

  it("forgets old crashes", () => {
    const budget = new RestartBudget(rules, () => 0);
    for (let death = 0; death < 50; death++) strictEqual(budget.nextMs(death * 1000), 5);
  });
});
