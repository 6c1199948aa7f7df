// What the leader remembers for autoscaling besides the ledger.

import type { TotalHistory } from "../../../src/prediction/forecast/total-history.js";
import type { MeanPrice } from "../../../src/prediction/load/demand.js";
import type { ScalingConditions } from "../../../src/prediction/scaling/conditions.js";
import type { HistoryFeed } from "../../../src/prediction/scaling/history-feed.js";
import type { ResizeTimes } from "../../../src/prediction/scaling/resize-times.js";
import type { SizingReport } from "../../../src/prediction/scaling/sizing-report.js";
import type { NextResize } from "../../../src/prediction/scaling/status-text.js";
import type { Recommendation } from "../../../src/prediction/scaling/target.js";

export type LoadUnit = "work" | "qps";

export interface ScalingAnswer {
  readonly wanted: number;
  readonly next: NextResize | undefined;
  readonly why: string;
}

/** Soft state of autoscaling, reset in each term. */
export interface ScalingMemory {
  term: number;
  history: TotalHistory | undefined;
  nextAtMs: number;
  /** When the target node count is next recomputed, regardless of load. */
  recomputeAtMs: number;
  /** Recent total demand, as reported by the nodes. */
  loads: readonly { readonly atMs: number; readonly qps: number; readonly work: number }[];
  price: MeanPrice | undefined;
  /** When the cluster was last saturated, or rejected queries for no known reason. */
  saturatedAtMs: number;
  /** Since when the cluster has been saturated without a break. */
  saturatedSinceMs: number | undefined;
  /** When a drain was last running without rejected queries, so that it could explain a saturation. */
  slowedAtMs: number;
  /** When this leader took over from another, whose record of saturation is lost. */
  readonly inheritedAtMs: number;
  /** When nodes were last starting or being filled. */
  growingAtMs: number;
  /** The usable capacity of a node before the present resize. */
  settled?: { readonly nodeLoad: number; readonly unit: LoadUnit };
  answer: ScalingAnswer | undefined;
  feed?: HistoryFeed;
  /** What the controller was last given. */
  conditions?: ScalingConditions;
  sizing?: SizingReport | undefined;
  /** The time to fill or drain a node, once a scale-in has been observed. */
  measuredMoveMs?: number;
  readonly resizes: ResizeTimes;
  /** Recent node counts that the reactive policy called for. */
  asked: readonly Recommendation[];
  needed: number;
  announcedMs: number;
}
