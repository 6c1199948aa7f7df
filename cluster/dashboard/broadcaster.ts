// Sends changes to open pages every two seconds.
// - Without viewers, the cluster is not polled and nothing is serialised.
// - Rows of large topics are sent only when they change.

import { setTimeout as pause } from "node:timers/promises";
import type { Hash } from "../../src/base/kernel/hash.js";
import type { ClusterMonitor } from "../monitoring/collector/monitor.js";
import type { Boundary } from "../platform/boundary.js";
import { answers } from "./files.js";
import { clientsOf, createHealth, dayOf, plannerSummaryOf, utilizationOf } from "./overview.js";
import { heatOf } from "./plans.js";
import { eventsOf, loadOf, movesOf, outlookOf, pastOf, shapeOf, sizesOf } from "./topic-data.js";
import type { Load, Shape, Sizes, Status, TopicName } from "./topics.js";
import type { Viewers } from "./viewers.js";

export interface Broadcaster {
  /** A snapshot of all topics, for a newly opened page. */
  everything(): Promise<readonly (readonly [TopicName, string])[]>;
  /** Starts periodic updates unless they are already running. */
  wake(): void;
  close(): void;
}

export interface BroadcasterPorts {
  readonly monitor: ClusterMonitor;
  readonly viewers: Viewers;
  readonly hash: Hash;
  readonly boundary: Boundary;
  status(): Status;
}

const everyMs = 2_000;
/** Large clusters are updated less often: the pause is this multiple of the update's duration, up to a limit. */
const pauseFactor = 50;
const maxPauseMs = 5_000;
/** Sizes, the timeline and the heat map change constantly, so they are sent only with every nth update. */
const sizesEvery = 3;
/** How long a new page waits for fresh data before it gets cached data; the fresh data follows when ready. */
const refreshTimeoutMs = 120;
/** Replaces `refreshTimeoutMs` when nothing is cached. */
const firstRefreshTimeoutMs = 600;
/** Pages opened within this interval share one snapshot. */
const sharedMs = 300;

export function createBroadcaster({ monitor, viewers, hash, boundary, status }: BroadcasterPorts): Broadcaster {
  const sent = new Map<TopicName, string>();
  const health = createHealth(monitor);
  let load: Load = { nodes: {}, fragments: {} };
  let sizes: Sizes = { fragments: {} };
  let shape: Shape | undefined;
  let shapeOfSeqs = "";
  let sentBands: unknown;
  let round = 0;
  let restMs = 0;
  let timer: NodeJS.Timeout | undefined;
  let closed = false;
  let opening: Promise<readonly (readonly [TopicName, string])[]> | undefined;
  let openedAtMs = Number.NEGATIVE_INFINITY;
  let isBehind = false;

  function publish(topic: TopicName, value: object): void {
    const text = JSON.stringify(value);
    if (sent.get(topic) === text) return;
    sent.set(topic, text);
    viewers.tell(topic, text);
  }
  function publishChanged<T extends Load | Sizes>(topic: "load" | "sizes", before: T, now: T): void {
    const changed = changedRows(before, now);
    if (changed !== undefined) viewers.tell(topic, JSON.stringify(changed));
    sent.set(topic, JSON.stringify(now));
  }

  function update(): void {
    const seqs = JSON.stringify([monitor.poller.partitions(), monitor.poller.nodes().length]);
    if (shape === undefined || seqs !== shapeOfSeqs) {
      shape = shapeOf(monitor, hash);
      shapeOfSeqs = seqs;
      publish("shape", shape);
    }
    publish("status", status());
    const newLoad = loadOf(monitor);
    publishChanged("load", load, newLoad);
    load = newLoad;
    if (round++ % sizesEvery === 0) {
      const newSizes = sizesOf(monitor);
      publishChanged("sizes", sizes, newSizes);
      sizes = newSizes;
      publish("day", dayOf(monitor));
      publish("heat", heatOf(monitor));
    }
    publish("health", health());
    publish("room", utilizationOf(monitor));
    publish("clients", clientsOf(monitor));
    if (monitor.bands("short") !== sentBands) {
      sentBands = monitor.bands("short");
      publish("outlook", outlookOf(monitor));
    }
    publish("moves", movesOf(monitor));
    publish("events", eventsOf(monitor));
    publish("plan", { plan: monitor.poller.plan() ?? null });
    publish("told", plannerSummaryOf(monitor));
  }

  async function all(): Promise<readonly (readonly [TopicName, string])[]> {
    const timeout = new AbortController();
    const waitMs = monitor.poller.partitions() === undefined ? firstRefreshTimeoutMs : refreshTimeoutMs;
    const enough = pause(waitMs, true, { signal: timeout.signal }).catch(() => true);
    isBehind = await Promise.race([monitor.refresh().then(() => false), enough]);
    timeout.abort();
    // Force a fresh timeline, because the page sets its clock from it.
    round = 0;
    update();
    // Overview topics go first.
    const first = answers.flatMap((topic): (readonly [TopicName, string])[] => {
      const text = sent.get(topic);
      return text === undefined ? [] : [[topic, text]];
    });
    const rest = [...sent].filter(([topic]) => !answers.includes(topic));
    return [...first, ["past", JSON.stringify(pastOf(monitor))], ...rest];
  }

  const tick = boundary.around("dashboard update", async () => {
    const begunMs = performance.now();
    try {
      await monitor.refresh();
      const updatedMs = performance.now();
      if (!closed) update();
      restMs = Math.min(maxPauseMs, pauseFactor * (performance.now() - updatedMs));
    } finally {
      if (closed || viewers.count() === 0) timer = undefined;
      else timer = setTimeout(tick, Math.max(50, restMs, everyMs - (performance.now() - begunMs)));
    }
  });

  return {
    everything() {
      if (opening === undefined || performance.now() - openedAtMs > sharedMs) {
        openedAtMs = performance.now();
        opening = all();
      }
      return opening;
    },
    wake() {
      if (timer !== undefined || closed) return;
      timer = setTimeout(tick, isBehind ? 0 : everyMs);
    },
    close() {
      closed = true;
      clearTimeout(timer);
    },
  };
}

/** Returns new and changed rows, or undefined if there are none. A fragment that became idle is sent once, as 0. */
function changedRows(before: Load | Sizes, now: Load | Sizes): object | undefined {
  const parts = Object.entries(now).map(
    ([name, rows]) => [name, changedIn(Object.entries(before), name, rows)] as const,
  );
  return parts.every(([, rows]) => Object.keys(rows).length === 0) ? undefined : Object.fromEntries(parts);
}

function changedIn(before: readonly (readonly [string, object])[], name: string, rows: object): object {
  const old = new Map(
    Object.entries(before.find(([other]) => other === name)?.[1] ?? {}).map(([key, row]) => [key, JSON.stringify(row)]),
  );
  const changed: Record<string, unknown> = {};
  for (const [key, row] of Object.entries(rows)) {
    if (old.get(key) !== JSON.stringify(row)) changed[key] = row;
    old.delete(key);
  }
  for (const key of old.keys()) changed[key] = name === "fragments" ? 0 : undefined;
  return changed;
}
