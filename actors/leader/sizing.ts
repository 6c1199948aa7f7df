// Keeps fragments small enough to move quickly, and few enough to be cheap.
// - A split by size leaves halves that are twice as large as anything that is merged, so neither undoes the other.
// - A fragment that a user merged is not split by size until it has grown considerably.
// - Such a split reads the fragment and blocks its moves, so a node runs one at a time, and none during a resize.

import { emptyBytes, sameBytes } from "../../src/base/kernel/bytes.js";
import type { Context } from "../../src/base/kernel/context.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import { defaultFragmentBytes, requesters } from "../../src/control/ledger/reshape.js";
import type { TableDef } from "../../src/data/table/table.js";
import type { Draft } from "./draft.js";
import { isResizing } from "./moves/settling.js";
import { policyOf } from "./planner.js";
import { primaryStatus } from "./primary-status.js";
import { splitFragment } from "./reshape.js";
import { mergeSmall } from "./sizing/merges.js";
import { placeNextRange, splitAhead } from "./sizing/next-range.js";
import { attempt, isBusy, type Sized, type SizingRound } from "./sizing/round.js";
import type { LeaderState } from "./state.js";
import { sizingTuning } from "./tuning.js";

const { pauseMs, pauseMsPerFragment, regrowth } = sizingTuning;

export function sizeFragments(state: LeaderState, draft: Draft, context: Context): void {
  const { sizing, config } = state;
  const { view } = draft;
  if (context.nowMs < sizing.nextAtMs) return;
  sizing.nextAtMs = context.nowMs + Math.max(pauseMs, pauseMsPerFragment * view.fragments.size);
  const round: SizingRound = { state, draft, context, policy: policyOf(view) };
  if (config.fragmentBytes === 0 || !round.policy.splits) return;
  for (const id of sizing.fragments.keys()) if (!view.fragments.has(id)) sizing.fragments.delete(id);
  const large: Sized[] = [];
  for (const table of view.tables.values()) {
    let left: Sized | undefined;
    for (const id of view.order.get(table.id) ?? []) {
      const sized = sizedOf(round, table, id);
      if (sized !== undefined) splitAhead(round, sized);
      if (sized !== undefined && isTooLarge(sized)) large.push(sized);
      if (sized !== undefined && left !== undefined) {
        placeNextRange(round, left, sized);
        mergeSmall(round, left, sized);
      }
      left = sized;
    }
  }
  if (isResizing(view, () => false)) return;
  for (const sized of large.sort((a, b) => b.status.bytes - a.status.bytes)) splitInHalf(round, sized);
}

function sizedOf({ state, draft: { view } }: SizingRound, table: TableDef, id: FragmentId): Sized | undefined {
  const fragment = view.fragments.get(id);
  const status = primaryStatus(view, state.sessions, id);
  if (fragment === undefined || status?.state !== "serving") return undefined;
  const { to, mergedBytes = 0 } = fragment;
  const known = state.sizing.fragments.get(id);
  const memory = known !== undefined && sameBytes(known.to ?? emptyBytes, to ?? emptyBytes) ? known : { to };
  state.sizing.fragments.set(id, memory);
  const maxBytes = Math.max(state.config.fragmentBytes ?? defaultFragmentBytes, regrowth * mergedBytes);
  return { table, fragment, status, maxBytes, memory };
}

function isTooLarge({ status, maxBytes, memory: { triedBytes = 0 } }: Sized): boolean {
  return status.rows > 1 && status.bytes > Math.max(maxBytes, regrowth * triedBytes);
}

function splitInHalf(round: SizingRound, sized: Sized): void {
  const { state, draft, context } = round;
  const { table, fragment, status, memory } = sized;
  const { splits, fragments } = draft.view;
  if (isBusy(round, sized) || [...splits.keys()].some((id) => fragments.get(id)?.primary === fragment.primary)) return;
  const request = { kind: "splitFragment", table: table.name, fragment: fragment.id, by: requesters.size } as const;
  if (attempt(round, splitFragment(state, draft, request, context.wallMs))) memory.triedBytes = status.bytes;
}
