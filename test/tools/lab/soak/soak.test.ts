import assert from "node:assert/strict";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { streams } from "../../../../src/base/names/subjects.js";
import { drawFault } from "../../../../tools/lab/soak/faults.js";
import { growthFailures, type Resource, trendsOf } from "../../../../tools/lab/soak/levels.js";
import { categoryOf } from "../../../../tools/lab/soak/resources.js";

function failuresOf(resource: Resource, valueAt: (minute: number) => number): readonly string[] {
  const samples = Array.from({ length: 60 }, (_, at) => ({
    atMs: at * 60_000,
    resource,
    owner: "n1",
    value: valueAt(at),
  }));
  return growthFailures(trendsOf(samples, 3_600_000));
}

describe("soak check", () => {
  const accepted: readonly (readonly [string, Resource, (minute: number) => number])[] = [
    ["growth during warm-up", "memory MiB", (minute) => 10 * Math.min(minute, 20)],
    ["a sawtooth", "disk MiB", (minute) => 100 + 20 * (minute % 7)],
    ["a late spike", "memory MiB", (minute) => (minute > 55 ? 500 : 100)],
    ["noise in a small count", "consumers", (minute) => (minute < 40 ? 5 : 7)],
    ["samples lost to faults", "consumers", (minute) => (minute % 2 === 0 ? Number.NaN : 5)],
    ["growing history", "history MiB", (minute) => 10 * minute],
  ];
  for (const [name, resource, valueAt] of accepted)
    it(`accepts ${name}`, () => assert.deepEqual(failuresOf(resource, valueAt), []));

  it("detects a leak beneath a sawtooth, and a descriptor that is lost in each round", () => {
    const heap = (minute: number): number => 80 + minute + 20 * (minute % 4);
    const sockets = (minute: number): number => 25 + Math.floor(minute / 3);
    assert.deepEqual(failuresOf("memory MiB", heap), ["memory MiB of n1: grows"]);
    assert.deepEqual(failuresOf("descriptors", sockets), ["descriptors of n1: grows"]);
  });

  it("fails without samples", () => {
    const exited = (minute: number): number => (minute < 40 ? 100 : Number.NaN);
    assert.deepEqual(failuresOf("memory MiB", exited), ["memory MiB of n1: too few samples"]);
    assert.equal(growthFailures([]).length, 1);
  });

  it("freezes any process, but never kills a survivor", () => {
    const random = seededRandom(1);
    const running = ["n1", "n2"].map((name, pid) => ({ name, pid }));
    const faults = Array.from({ length: 100 }, () => drawFault(random, running, running.slice(0, 1)));
    assert.deepEqual(
      new Set(faults.map(({ kind, name }) => `${kind} ${name}`)),
      new Set(["freeze n1", "freeze n2", "kill n2"]),
    );
  });

  it("exempts the history streams from the disk verdict, but not the log", () => {
    assert.equal(categoryOf(`nats/0/streams/${streams.load}/msgs/1.blk`)[0], "history MiB");
    assert.deepEqual(categoryOf(`nats/0/streams/${streams.log(0)}/msgs/1.blk`), ["disk MiB", "nats-0 (never killed)"]);
    assert.deepEqual(categoryOf("nodes/n1/host.log"), ["disk MiB", "text logs"]);
  });
});
