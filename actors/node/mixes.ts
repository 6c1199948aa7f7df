// Measures each local primary's workload mix: the share that any replica can serve, and the share of writes.
// The mix is part of the fragment's status. To keep heartbeats small, it is updated only when it changes by
// `minChange`.

import { type FragmentId, type NodeId, partitionOfFragment } from "../../src/base/names/subjects.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import type { CountedCell } from "../../src/prediction/load/counter.js";
import { isWrite, unservedKind } from "../../src/prediction/load/kinds.js";
import { createMixMeter, type Mix, type Served } from "../../src/prediction/load/mix.js";
import type { Services } from "../shard/services/index.js";
import type { NodeState } from "./state.js";
import { nodeTuning } from "./tuning.js";

const { minChange } = nodeTuning.workloadMixes;

export interface MixState extends Pick<NodeState, "mixes"> {
  readonly config: { readonly id: NodeId };
  readonly partitions: readonly { readonly tail: { readonly view: ClusterView } }[];
  readonly services: Pick<Services, "reports">;
}

/** Call at the end of each sampling interval. */
export function noteMixes(state: MixState, cells: readonly CountedCell[]): void {
  for (const fragment of [...state.mixes.keys()]) if (!localPrimary(state, fragment)) forget(state, fragment);
  for (const [fragment, own] of cellsByFragment(cells)) {
    const view = localPrimary(state, fragment);
    if (view === undefined) continue;
    let meter = state.mixes.get(fragment);
    if (meter === undefined) {
      meter = createMixMeter();
      state.mixes.set(fragment, meter);
    }
    meter.note(servedIn(own), readableReplicas(state, view));
    const mix = meter.mix();
    if (mix !== undefined) report(state, fragment, mix);
  }
}

export function cellsByFragment(cells: readonly CountedCell[]): ReadonlyMap<FragmentId, readonly CountedCell[]> {
  const grouped = new Map<FragmentId, CountedCell[]>();
  for (const cell of cells) grouped.set(cell.fragment, [...(grouped.get(cell.fragment) ?? []), cell]);
  return grouped;
}

function servedIn(cells: readonly CountedCell[]): Served {
  const ops = cells.flatMap((cell) => cell.ops);
  const countOf = (matches: (kind: number) => boolean): number =>
    ops.reduce((sum, { kind, count }) => sum + (matches(kind) ? count : 0), 0);
  return {
    ops: countOf((kind) => kind !== unservedKind),
    anyCopy: cells.reduce((sum, { anyCopy }) => sum + anyCopy, 0),
    writes: countOf(isWrite),
  };
}

/** The fragment, if this node is its primary. */
export function localPrimary({ partitions, config }: MixState, fragment: FragmentId): FragmentView | undefined {
  const view = partitions[partitionOfFragment(fragment)]?.tail.view.fragments.get(fragment);
  return view?.primary === config.id ? view : undefined;
}

/** The number of replicas that routers read from, including the primary (`readerOf` in `router/locations.ts`). */
export function readableReplicas({ partitions }: MixState, { id, replicas }: FragmentView): number {
  const nodes = partitions[partitionOfFragment(id)]?.tail.view.nodes;
  const ready = replicas.filter(({ node, state }) => state === "ready" && nodes?.get(node)?.state === "up");
  return Math.max(1, ready.length);
}

function report({ services: { reports } }: MixState, fragment: FragmentId, mix: Mix): void {
  const reported = reports.mixOf(fragment);
  if (
    reported !== undefined &&
    Math.abs(reported.spread - mix.spread) < minChange &&
    Math.abs(reported.writes - mix.writes) < minChange
  )
    return;
  reports.setMix(fragment, mix);
  const status = reports.statuses.get(fragment);
  if (status?.state === "serving") reports.amend({ ...status, mix });
}

function forget({ mixes, services }: MixState, fragment: FragmentId): void {
  mixes.delete(fragment);
  services.reports.setMix(fragment, undefined);
}
