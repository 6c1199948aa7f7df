// The lists and figures of the pages for operators must agree with the code.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { logTuning } from "../../../actors/leader/tuning.js";
import { incidentMeanings } from "../../../cluster/monitoring/messages/incidents.js";
import { type Permissions, permissionsOf } from "../../../cluster/nats-server/roles.js";
import { memoryError, planMemory } from "../../../cluster/platform/memory.js";
import { limits } from "../../../src/base/config/limits.js";
import type { InnerUser } from "../../../src/base/names/users.js";
import { bottlenecks } from "../../../src/control/health/report.js";
import { adviceFor, type Limit } from "../../../src/control/health/texts.js";
import { assessHealth, type NodeSignals } from "../../../src/control/health/verdict.js";
import { incidentSchema } from "../../../src/control/ledger/incidents.js";
import { diskShares } from "../../../src/control/storage/tuning.js";
import { idle, saturated } from "../../src/control/health/nodes.js";
import { generatedConfig } from "./nats-config.js";
import { codeIn, pageText, root, rowsUnder, sectionOf, tableIn } from "./pages.js";

const MiB = 1024 * 1024;

/** The code spans that begin the items of lists. */
function itemsIn(text: string): string[] {
  return [...text.matchAll(/^- ([^:]+):/gm)].flatMap(([, names]) => codeIn(names));
}

describe("the page on monitoring", () => {
  const page = pageText("docs/operate/monitoring.md");

  it("lists every bottleneck, and says as the verdict does whether more nodes help", () => {
    const rows = rowsUnder(page, "Bottlenecks");
    assert.deepEqual(new Set(rows.flatMap(([names]) => codeIn(names))), new Set(bottlenecks));
    const described: readonly (readonly Limit[])[] = [
      ["cpu", "limit"],
      ["machine"],
      ["diskReads"],
      ["disk"],
      ["diskBackground", "diskStalled"],
      ["nats"],
      ["hotKey", "hotTail"],
      ["router", "client"],
    ];
    const documented = rows.flatMap(([, , helps = ""], at) =>
      (described[at] ?? []).map((limit) => [limit, /^(yes|no)\b/.exec(helps)?.[1] ?? "elsewhere"] as const),
    );
    const actual = Object.entries(adviceFor).map(([limit, { addNodes }]) => [limit, addNodes] as const);
    assert.deepEqual(new Map(documented), new Map(actual));
  });

  it("gives the order in which several bottlenecks are named", () => {
    const named = (...nodes: NodeSignals[]) => assessHealth(nodes).verdict.affected.join();
    const disk = {
      ...{ readsPerSecond: 900, backgroundReadsPerSecond: 0, readBytesPerSecond: 0, writtenBytesPerSecond: 0 },
      ...{ cacheHitRate: 0, readMs: 9, ioWait: 1, utilization: 1, exhaustedBy: "reads" as const },
    };
    const stalled = { ...idle("n1"), diskStalledMs: 9000 };
    const uncached = saturated("n2", { bottleneck: "disk", disk, shedQps: 1 });
    const [little, much] = [saturated("n3", { shedQps: 10 }), saturated("n4", { bottleneck: "nats", shedQps: 900 })];
    assert.deepEqual(
      [named(stalled, uncached, little, much), named(uncached, little, much), named(little, much)],
      ["n1", "n2", "n4"],
    );
  });

  it("lists only incidents and outcomes that exist, and all of them", () => {
    const kinds = rowsUnder(page, "Incidents").flatMap(([kind]) => codeIn(kind));
    assert.deepEqual(kinds.sort(), Object.keys(incidentMeanings).sort());
    const outcomes = itemsIn(sectionOf(page, "Incidents").split("\n| ")[0] ?? "");
    assert.deepEqual(outcomes.sort(), [...incidentSchema.shape.outcome.options].sort());
  });

  it("lists only log events that the code names", () => {
    const code = ["src", "actors", "cluster"]
      .flatMap((folder) => readdirSync(join(root, folder), { recursive: true }).map((name) => `${folder}/${name}`))
      .flatMap((path) => (path.endsWith(".ts") ? [pageText(path)] : []))
      .join("\n");
    const events = itemsIn(page.split("Host logs also report")[1]?.split("\n## ")[0] ?? "");
    assert.ok(events.length >= 10, "events to judge");
    for (const event of events) assert.ok(code.includes(`"${event}"`), `nothing logs ${event}`);
  });
});

describe("the page on NATS servers", () => {
  it("lists permissions that a generated configuration grants to these users", () => {
    const usersOf: Readonly<Record<string, readonly InnerUser[]>> = {
      nodes: ["node"],
      routers: ["router"],
      "control processes": ["control"],
      forecasters: ["forecaster"],
      supervisors: ["keeper"],
      // Its account is its own, so it is not restricted.
      "the publisher": [],
    };
    let checked = 0;
    for (const [who = "", what = ""] of tableIn(sectionOf(pageText("docs/operate/nats.md"), "Permissions")))
      for (const user of who.split(", ").flatMap((name) => usersOf[name] ?? assert.fail(`unknown user ${name}`)))
        for (const [, verb, subjects] of what.matchAll(/(publish|subscribe) to ((?:`[^`]+`(?:, | and )?)+)/g))
          for (const subject of codeIn(subjects)) {
            const granted = permissionsOf[user][verb as keyof Permissions];
            const isGranted = granted.some((one) => one === subject || one.startsWith(subject.replace(/>$/, "")));
            assert.ok(isGranted, `${user} cannot ${verb} to ${subject}`);
            checked++;
          }
    assert.ok(checked >= 16, `only ${checked} permissions were found`);
  });

  it("lists settings that a generated configuration has", () => {
    const { jetstream, cluster, max_payload, accounts } = generatedConfig();
    const needed = tableIn(sectionOf(pageText("docs/operate/nats.md"), "Account")).map(([, value]) => value);
    assert.deepEqual(needed.slice(0, 4), [
      `\`${jetstream.sync_interval}\``,
      `${max_payload / MiB} MiB`,
      `\`${cluster.ping_interval}\` and ${cluster.ping_max}`,
      JSON.stringify(accounts).includes('"max_bytes_required":true') ? "on" : "off",
    ]);
    assert.equal(cluster.pool_size, 1);
  });

  it("lists the imports and exports that a generated configuration has for its client", () => {
    const { EDGE, CORE } = generatedConfig().accounts;
    const section = sectionOf(pageText("docs/operate/nats.md"), "Client accounts");
    const renamed = section.replaceAll("SHOP", "EDGE").replaceAll("shop", "client");
    const [client = [], core = []] = tableIn(renamed).map((cells) => cells.slice(1).flatMap((cell) => codeIn(cell)));
    const has = (entries: readonly unknown[], entry: unknown) => entries.some((one) => isDeepStrictEqual(one, entry));
    assert.ok(has(EDGE.exports, { stream: client[0], accounts: ["CORE"] }));
    assert.ok(has(EDGE.imports, { stream: { account: "CORE", subject: client[1] }, to: client[2] }));
    assert.ok(client[1]?.startsWith(core[0]?.replace(/>$/, "") ?? assert.fail()));
    assert.ok(has(CORE.imports, { stream: { account: "EDGE", subject: core[1] }, prefix: core[2] }));
  });
});

describe("the page on sizing", () => {
  const page = pageText("docs/operate/sizing.md");

  it("gives the thresholds of disk use", () => {
    assert.deepEqual(
      tableIn(sectionOf(page, "Disk space and growth")).map(([use]) => use),
      Object.values(diskShares).map((share) => `${100 * share} %`),
    );
  });

  it("gives the time that the default log covers", () => {
    const section = sectionOf(page, "Log retention");
    const bytes = limits.logGroups * logTuning.retainBytes;
    assert.ok(section.includes(`at most about ${bytes / MiB} MiB`));
    assert.ok(section.includes(`trimmed to ${100 * logTuning.keptShare} %`));
    for (const [rate = "", time = ""] of tableIn(section)) {
      const seconds = time === "a day" ? 86_400 : 60 * Number.parseInt(time, 10);
      const share = (seconds * 1000 * Number(rate.replace(",", ""))) / bytes;
      assert.ok(Math.abs(share - 1) < 0.05, `${rate} writes fill ${share} of the log in ${time}`);
    }
  });

  it("gives the shares and the minimum of memory", () => {
    const figures = /get (\d+) %, and managed NATS servers (\d+) %.*less than (\d+) MiB, plus (\d+) MiB/s.exec(page);
    const [hosts = 0, nats = 0, base = 0, each = 0] = figures?.slice(1).map(Number) ?? [];
    const counts = { nodes: 1, routers: 1, natsServers: 1 };
    // A buffer takes an eighth of its host's memory.
    const { bufferBytes, natsMiB } = planMemory(3200, counts);
    assert.deepEqual([(2 * 8 * bufferBytes) / MiB, natsMiB], [32 * hosts, 32 * nats]);
    assert.equal(memoryError(base + 3 * each, counts), undefined);
    assert.notEqual(memoryError(base + 3 * each - 1, counts), undefined);
  });
});
