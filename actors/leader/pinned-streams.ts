// Finds the log streams that an unavailable fragment keeps from being trimmed. Its last writes may exist only there, and
// a stream is trimmed only from its start, so the other logs must move away for it to stop growing.

import type { FragmentId } from "../../src/base/names/subjects.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import type { Sessions } from "./sessions.js";
import { logTuning } from "./tuning.js";

export class PinnedStreams {
  readonly groups = new Set<number>();
  /** Since when each fragment has held back a stream, by log group. */
  private readonly sinceMs = new Map<number, ReadonlyMap<FragmentId, number>>();

  /** `unavailable` is empty if the stream is within its limit. */
  observe(group: number, unavailable: readonly FragmentId[], nowMs: number): void {
    const known = this.sinceMs.get(group);
    const sinceMs = new Map(unavailable.map((id) => [id, known?.get(id) ?? nowMs]));
    this.sinceMs.set(group, sinceMs);
    if ([...sinceMs.values()].some((atMs) => nowMs - atMs >= logTuning.pinnedAfterMs)) this.groups.add(group);
    else this.groups.delete(group);
  }
}

export function isUnavailable(view: ClusterView, sessions: Sessions, { id, primary }: FragmentView): boolean {
  return view.nodes.get(primary)?.state !== "up" || sessions.status(primary, id)?.state !== "serving";
}
