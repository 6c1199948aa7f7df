// Tracks when each replica that is being copied, or is replaying the log afterwards, last made progress.

import type { ReplicaStatus } from "../../src/api/protocol/control.js";
import type { FragmentId, NodeId } from "../../src/base/names/subjects.js";

/** A copy that has not been looked at for this long has ended. */
const forgetAfterMs = 600_000;

export class CopyWatch {
  /** In the order in which they were last seen. */
  private readonly copies = new Map<string, { mark: string | undefined; advancedMs: number; seenMs: number }>();

  /** The time since the last progress, or else since the first call. `status` is absent while the node restarts. */
  stalledMs(node: NodeId, fragment: FragmentId, status: ReplicaStatus | undefined, nowMs: number): number {
    const key = `${fragment} ${node}`;
    const known = this.copies.get(key);
    const mark = (status && markOf(status)) ?? known?.mark;
    const advancedMs = known !== undefined && known.mark === mark ? known.advancedMs : nowMs;
    this.copies.delete(key);
    this.copies.set(key, { mark, advancedMs, seenMs: nowMs });
    for (const [oldest, { seenMs }] of this.copies) {
      if (nowMs - seenMs < forgetAfterMs) break;
      this.copies.delete(oldest);
    }
    return nowMs - advancedMs;
  }
}

/** Changes with progress. A sparse replica applies the log even while it receives no rows. */
function markOf({ transfer, progress, state, lsn }: ReplicaStatus): string | undefined {
  if (transfer !== undefined) return `${transfer.chunks} chunks`;
  // Release 0.3 does not count chunks.
  if (progress !== undefined) return `${progress.bytes} bytes`;
  return state === "behind" ? `LSN ${lsn}` : undefined;
}
