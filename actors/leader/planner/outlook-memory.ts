// Caches what `outlook.ts` derives from the planner's rounds. It affects replies only, never a decision.

import type { PlannedLoads } from "../../../src/api/protocol/plan-report.js";
import type { Preview } from "../../../src/control/plan/preview.js";
import type { Profile, ProfileWindow } from "../../../src/prediction/forecast/profile.js";

export interface FragmentLoads {
  readonly id: number;
  readonly table: string;
  readonly primary: string;
  readonly now: number;
  readonly mean: Float32Array;
}

export interface RoundSummary<Round> {
  readonly round: Round;
  readonly fragments: readonly FragmentLoads[];
  readonly loads: PlannedLoads;
  /** The previews that were refreshed in this round. */
  previews: number;
}

export interface KnownEvent {
  readonly profile: Profile;
  /** The current or next window, if there is one. */
  readonly window: ProfileWindow | undefined;
  preview: Preview | undefined;
  previewedMs: number;
  previewedSeq: number;
}

export interface OutlookMemory<Round> {
  summary?: RoundSummary<Round>;
  readonly events: Map<string, KnownEvent>;
}
