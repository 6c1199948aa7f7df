// Divides the log's retention among the streams, by the fragments whose history they hold.
// A fragment whose log has moved also keeps its share of the previous stream, because watch cursors and incremental
// backups still point there. That ends once the new stream has been trimmed past the move.

import type { StreamState } from "../../src/base/kernel/effect.js";
import type { FragmentId } from "../../src/base/names/subjects.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";

interface SeenMove {
  readonly segment: number;
  /** The end of the new stream when this leader first read it after the move. */
  readonly seq: number;
  readonly isTrimmed: boolean;
}

export class LogRetention {
  private readonly moves = new Map<FragmentId, SeenMove>();

  constructor(private readonly streams: number) {}

  observe(group: number, { firstSeq, lastSeq }: StreamState, { fragments, logHistories }: ClusterView): void {
    for (const id of this.moves.keys()) if (!fragments.has(id)) this.moves.delete(id);
    for (const { fragment, segment } of logHistories.values()) {
      if (fragments.get(fragment)?.group !== group) continue;
      const known = this.moves.get(fragment);
      const seq = known?.segment === segment ? Math.min(known.seq, lastSeq) : lastSeq;
      this.moves.set(fragment, { segment, seq, isTrimmed: firstSeq > Math.max(1, seq) });
    }
  }

  /** The multiple of the limit at which a stream's fragments keep as much history as with an even spread. */
  sharesOf(group: number, view: ClusterView): number {
    let here = 0;
    for (const fragment of view.fragments.values())
      if (fragment.group === group || this.previousGroupOf(fragment, view) === group) here++;
    return Math.max(1, here * Math.min(1, this.streams / view.fragments.size));
  }

  private previousGroupOf({ id }: FragmentView, { logHistories }: ClusterView): number | undefined {
    const [history, seen] = [logHistories.get(id), this.moves.get(id)];
    return seen?.segment === history?.segment && seen?.isTrimmed === true ? undefined : history?.earlier.at(-1);
  }
}
