import assert from "node:assert/strict";
import { LogRetention } from "../../../actors/leader/log-retention.js";
import type { Sessions } from "../../../actors/leader/sessions.js";
import { createTrimmer } from "../../../actors/leader/trim.js";
import { defaultTiming } from "../../../src/config/limits.js";
import type { Effects } from "../../../src/kernel/effect.js";
import { seededRandom } from "../../../src/kernel/random.js";
import { countingTickets } from "../../../src/kernel/tickets.js";
import { emptyView } from "../../../src/ledger/fold.js";
import type { ClusterView, FragmentView } from "../../../src/ledger/view.js";
import { segmentStart } from "../../../src/names/log-segments.js";
import { streams } from "../../../src/names/subjects.js";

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
