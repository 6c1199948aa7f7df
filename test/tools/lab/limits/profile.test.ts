// The generators, checkers and plan of the limits profile.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { FaultError } from "../../../../cluster/client/index.js";
import { limits } from "../../../../src/base/config/limits.js";
import { type FaultCode, fault } from "../../../../src/base/kernel/fault.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { encodeDocument } from "../../../../src/data/query/document.js";
import { encodeKey } from "../../../../src/data/table/key.js";
import { readOptions } from "../../../../tools/lab/chaos/options.js";
import { isAccepted } from "../../../../tools/lab/limits/boundary.js";
import { catalogue } from "../../../../tools/lab/limits/catalogue.js";
import { contentsOfSize, documentOf, keyText, unicodeText } from "../../../../tools/lab/limits/documents.js";
import { partNames, planRounds, type Round } from "../../../../tools/lab/limits/plan.js";
import { expectRows, Verdicts } from "../../../../tools/lab/limits/verdicts.js";
import { namedProcessesOf } from "../../../../tools/lab/live/processes.js";

const namesOf = (rounds: readonly Round[]): string[] =>
  rounds.flatMap((round) => [round.workloads, round.fault ?? []].flat());
const rowOf = (key: string, head: string, table = "t") => ({ key, doc: documentOf(table, key, { head, tail: [] }) });

describe("the limits profile", () => {
  it("generates keys and documents of exact sizes", () => {
    const random = seededRandom(1);
    for (const bytes of [100, 111, 112, 335, 336, 65_615, 65_616, limits.documentBytes]) {
      const encoded = encodeDocument(documentOf("t", "k", contentsOfSize(random, bytes)));
      assert.equal(encoded.ok && encoded.value.length, bytes);
    }
    for (const bytes of [3, 100, limits.keyBytes]) {
      const encoded = encodeKey([keyText(random, bytes)]);
      assert.equal(encoded.ok && encoded.value.length, bytes);
    }
  });

  it("draws text from every plane of Unicode", () => {
    const planes = [...unicodeText(seededRandom(1), 10_000)].map((character) => (character.codePointAt(0) ?? 0) >> 16);
    assert.equal(new Set(planes).size, 17);
  });

  it("classifies no documented limit as internal", () => {
    const page = readFileSync(new URL("../../../../../docs/reference/limits.md", import.meta.url), "utf8");
    const documented = Object.entries(catalogue).filter(([name]) =>
      page.includes(`\n| \`${name}\` | ${Number(Reflect.get(limits, name)).toLocaleString("en")} |`),
    );
    assert.ok(documented.length > 30);
    assert.deepEqual(
      documented.filter(([, entry]) => entry === "internal"),
      [],
    );
  });

  it("notices missing, repeated, outdated, damaged and foreign rows", () => {
    const row = rowOf("a", "\ufeffx");
    expectRows("t", [structuredClone(row)], [row]);
    assert.throws(() => expectRows("t", [], [row]), /1 missing/);
    assert.throws(() => expectRows("t", [row, row], [row]), /1 unexpected/);
    assert.throws(() => expectRows("t", [rowOf("a", "old")], [row]), /1 different/);
    assert.throws(() => expectRows("t", [{ key: "a", doc: { ...row.doc, head: "x" } }], [row]), /1 damaged/);
    assert.throws(() => expectRows("t", [rowOf("a", "\ufeffx", "other")], [row]), /1 damaged or foreign/);
  });

  it("does not take a malfunction for a rejection", async () => {
    const failing = (code: FaultCode) => isAccepted(Promise.reject(new FaultError(fault(code, "refused"))));
    assert.equal(await failing("DOCUMENT_TOO_LARGE"), false);
    for (const code of ["UNDECODABLE", "INTERNAL", "DEADLINE_EXCEEDED"] as const) await assert.rejects(failing(code));
  });

  it("continues after a violation", async () => {
    const verdicts = new Verdicts(() => undefined);
    for (const name of ["a", "b", "c"]) await verdicts.check("reads", name, () => assert.ok(name === "b", "wrong"));
    assert.deepEqual(
      verdicts.results().map(({ judged, violations }) => [judged, violations]),
      [[3, ["a: wrong", "c: wrong"]]],
    );
  });

  it("plans each part once, and all of them in the first halves of three seeds", () => {
    for (let seed = 0; seed < 20; seed++)
      assert.deepEqual(namesOf(planRounds(seed, partNames)).sort(), partNames.toSorted());
    const halves = [1, 2, 3].map((seed) => planRounds(seed, partNames)).flatMap((all) => all.slice(0, all.length / 2));
    assert.deepEqual(new Set(namesOf(halves)), new Set(partNames));
  });

  it("rejects the options of the other profile", () => {
    const read = (...args: string[]) => readOptions(["node", "chaos", ...args], partNames);
    assert.deepEqual(read("--parts", "text"), { mistake: "--parts needs --profile limits" });
    assert.deepEqual(read("--profile", "limits", "--moves"), { mistake: "--moves needs --profile features" });
  });

  it("signals a NATS server and not its guard", () => {
    const file = "/data/nats/0/nats-server.conf";
    const family = [
      ["/bin/sh", "-c", "read", "foreshard-guard", "1", file],
      ["nats-server", "-c", file],
    ].map((args, pid) => ({ pid, args, parent: 0, rssBytes: 0, cpuMs: 0, isZombie: false }));
    assert.deepEqual(namedProcessesOf(family), [{ name: "nats-0", pid: 1 }]);
  });
});
