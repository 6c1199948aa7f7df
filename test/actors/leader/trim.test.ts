import assert from "node:assert/strict";
import type { Sessions } from "../../../actors/leader/sessions.js";
import { createTrimmer, LogRetention } from "../../../actors/leader/trim.js";
import { defaultTiming } from "../../../src/base/config/limits.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { seededRandom } from "../../../src/base/kernel/random.js";
import { countingTickets } from "../../../src/base/kernel/tickets.js";
import { segmentStart } from "../../../src/base/names/log-segments.js";
import { streams } from "../../../src/base/names/subjects.js";
import { emptyView } from "../../../src/control/ledger/fold.js";
import type { ClusterView, FragmentView, NodeView } from "../../../src/control/ledger/view.js";

const config = { member: "c1", partition: 0, partitions: 1, logGroups: 2, timing: defaultTiming, snapshotEvery: 100 };
const context = { nowMs: 0, wallMs: 0, random: seededRandom(1) };
const replicas: FragmentView["replicas"] = [{ node: "n1", state: "ready" }];

/** Trims an oversized stream whose only fragment is moving its log away. */
function trimDuringMove(durableSeq: number): Effects | undefined {
  const view: ClusterView = {
    ...emptyView(0),
    fragments: new Map([[0, { id: 0, group: 0, primary: "n1", activatedEpoch: 1, replicas } as FragmentView]]),
    logHistories: new Map([[0, { fragment: 0, segment: 0, earlier: [], next: 1 }]]),
  };
  const sessions = { status: () => ({ state: "serving", durableSeq }) } as unknown as Sessions;
  const trimmer = createTrimmer({ ...config, logRetainBytes: 1000 }, countingTickets());
  const [read] = trimmer.poll(view, context);
  assert.ok(read?.kind === "readStream");
  const state = { firstSeq: 1, lastSeq: 10_000, messages: 10_000, bytes: 1e6, created: "a" };
  return trimmer.on(
    { kind: "streamRead", ticket: read.ticket, outcome: { kind: "state", state } },
    view,
    sessions,
    context,
  );
}

describe("trimming while a log moves", () => {
  it("frees space for the record that ends the segment", () => {
    assert.deepEqual(trimDuringMove(5000), [{ kind: "trimStream", stream: streams.log(0), belowSeq: 5000 }]);
  });

  it("keeps that record until the ledger has the move", () => {
    assert.deepEqual(trimDuringMove(segmentStart(1)), []);
  });
});

describe("trimming a crowded stream during a copy", () => {
  /** The first sequence that is kept after each status of the copy. They are reported 40 s apart. */
  function keptFrom(statuses: readonly object[], freeBytes: number): number[] {
    const all = [...replicas, { node: "n2", state: "joining" }];
    const fragment = { id: 0, group: 0, primary: "n1", activatedEpoch: 1, replicas: all } as FragmentView;
    const nodes = new Map([["n2", { state: "up" } as NodeView]]);
    const view: ClusterView = { ...emptyView(0), nodes, fragments: new Map([[0, fragment]]) };
    const trimmer = createTrimmer(
      { ...config, logGroups: 1, logRetainBytes: 1000 },
      countingTickets(),
      () => freeBytes,
    );
    const state = { firstSeq: 1, lastSeq: 10_000, messages: 10_000, bytes: 1e6, created: "a" };
    return statuses.map((copy, at) => {
      const status = (node: string) =>
        node === "n1" ? { state: "serving", durableSeq: 9999 } : { ...copy, durableSeq: 50 };
      const sessions = { status, get: () => undefined } as unknown as Sessions;
      const now = { ...context, nowMs: 40_000 * at };
      const [read] = trimmer.poll(view, now);
      assert.ok(read?.kind === "readStream");
      const [trim] =
        trimmer.on(
          { kind: "streamRead", ticket: read.ticket, outcome: { kind: "state", state } },
          view,
          sessions,
          now,
        ) ?? [];
      return trim?.kind === "trimStream" ? trim.belowSeq : 1;
    });
  }
  const copying = (chunks: number) => ({ state: "copying", transfer: { chunks } });

  it("keeps its records while it receives rows or replays the log", () => {
    const replaying = [5, 6, 7].map((lsn) => ({ state: "behind", lsn }));
    assert.deepEqual(keptFrom([...[1, 2, 3].map(copying), ...replaying], 1e9), Array(6).fill(50));
  });

  it("gives them up if it stalls, or before the log fills the disk", () => {
    assert.deepEqual(keptFrom([1, 1, 1].map(copying), 1e9), [50, 50, 9000]);
    assert.deepEqual(keptFrom([copying(1)], 1e5), [9000]);
  });
});

describe("retention after a log has moved", () => {
  it("keeps the fragment's share of the previous stream until the new one is trimmed past the move", () => {
    const view: ClusterView = {
      ...emptyView(0),
      fragments: new Map([0, 0, 1].map((group, id) => [id, { id, group } as FragmentView])),
      logHistories: new Map([[2, { fragment: 2, segment: 1, earlier: [0] }]]),
    };
    const retention = new LogRetention(16);
    const sharesAfter = (firstSeq: number, lastSeq: number): number => {
      retention.observe(1, { firstSeq, lastSeq, messages: 1, bytes: 1, created: "a" }, view);
      return retention.sharesOf(0, view);
    };
    const beforeReading = retention.sharesOf(0, view);
    assert.deepEqual([beforeReading, sharesAfter(40, 100), sharesAfter(100, 900), sharesAfter(101, 900)], [3, 3, 3, 2]);
  });
});
