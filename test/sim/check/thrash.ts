// Measures the planner's moves and checks that it does not thrash.
// - No fragment moves twice within the cool-down, even across leaders, unless a wall clock jumps forward or
//   the move is to stop shedding.
// - A round moves at most the policy's share of the data, plus a margin because reported sizes are a heartbeat old.

import { streams } from "../../../src/base/names/subjects.js";
import { emptyView, fold } from "../../../src/control/ledger/fold.js";
import type { Move } from "../../../src/control/ledger/move.js";
import { decodeLedgerRecord } from "../../../src/control/ledger/record.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { waivedText } from "../../../src/control/plan/explain.js";
import { metadataKey } from "../../../src/data/fragment/layout.js";
import { decodeReplicaMetadata } from "../../../src/data/fragment/replica.js";
import type { CheckResult } from "../../../tools/lab/workload/verdict.js";
import type { World } from "../world.js";

/** What a planner did in one run. */
export interface Thrash {
  /** Moves started, moves that copy data, and splits. */
  readonly moves: number;
  readonly copies: number;
  readonly splits: number;
  /** Moves of a fragment within its cool-down. */
  readonly hasty: number;
  /** Moves of a replica back to a node that the planner had moved it from. */
  readonly back: number;
  /** The largest share of all bytes that one round began to move, where the policy bounds it. */
  readonly maxShare: number;
}

/** The policy's share, with a relative and an absolute margin for changes since the last heartbeat. */
const maxShare = 0.09 * 1.5;
const fewRowsBytes = 400;
/** Clocks of two hosts differ a little, and a leader counts whole milliseconds. */
const clockShare = 0.97;

export class ThrashMeter {
  private readonly views = new Map<string, ClusterView>();
  private readonly lastMs = new Map<number, number>();
  private readonly left = new Map<number, Set<string>>();
  private readonly rounds = new Map<string, number>();
  private readonly violations: string[] = [];
  private readonly counts = { moves: 0, copies: 0, splits: 0, hasty: 0, back: 0, maxShare: 0 };

  constructor(
    private readonly world: World,
    private readonly coolDownMs: number,
    /** Wall clocks jump during the run. */
    private readonly clocksJump: boolean,
    /** The policy limits the share of data moved per round. */
    private readonly isThrifty: boolean,
  ) {
    for (let partition = 0; partition < world.options.shape.partitions; partition++)
      this.views.set(streams.ledger(partition), emptyView(partition));
    world.log.onStored.push((stream, { seq, bytes }) => {
      const view = this.views.get(stream);
      const record = view === undefined ? undefined : decodeLedgerRecord(bytes);
      if (view === undefined || record?.ok !== true) return;
      for (const event of record.value.events) {
        if (event.kind === "moveStarted" && event.move.cause === "plan") this.note(view, event.move, stream);
        if (event.kind === "splitStarted" && event.by === "planner") this.counts.splits++;
      }
      fold(view, seq, record.value);
    });
  }

  get score(): Thrash {
    return { ...this.counts };
  }

  verdict(): CheckResult {
    const { moves, splits } = this.counts;
    const { violations } = this;
    return {
      checker: "the planner does not thrash",
      unit: "moves and splits planned",
      judged: moves + splits,
      needed: 0,
      violations,
    };
  }

  private note(view: ClusterView, { fragment, from, to, strategy, startedMs, why }: Move, stream: string): void {
    this.counts.moves++;
    const agoMs = startedMs - (this.lastMs.get(fragment) ?? Number.NEGATIVE_INFINITY);
    this.lastMs.set(fragment, startedMs);
    if (agoMs < this.coolDownMs * clockShare && !why.includes(waivedText)) {
      this.counts.hasty++;
      if (!this.clocksJump)
        this.violations.push(
          `fragment ${fragment} was moved again after ${agoMs} ms, within its cool-down of ${this.coolDownMs} ms`,
        );
    }
    if (strategy === "leader-only") return;
    this.counts.copies++;
    const left = this.left.get(fragment) ?? new Set();
    this.left.set(fragment, left);
    if (left.has(to)) this.counts.back++;
    left.add(from);
    this.weigh(view, fragment, `${stream} ${view.term} ${startedMs}`);
  }

  private weigh(view: ClusterView, fragment: number, round: string): void {
    let total = 0;
    for (const { id, replicas } of view.fragments.values()) total += this.bytesOf(view, id) * replicas.length;
    const moved = (this.rounds.get(round) ?? 0) + this.bytesOf(view, fragment);
    this.rounds.set(round, moved);
    if (!this.isThrifty || total === 0) return;
    this.counts.maxShare = Math.max(this.counts.maxShare, moved / total);
    if (moved > maxShare * total + fewRowsBytes)
      this.violations.push(`a round began to move ${moved} of ${total} bytes (${round})`);
  }

  private bytesOf({ fragments }: ClusterView, fragment: number): number {
    const primary = fragments.get(fragment)?.primary;
    const kept = this.world.seats.find(({ name }) => name === primary)?.store?.get(metadataKey(fragment));
    return kept === undefined ? 0 : (decodeReplicaMetadata(fragment, kept)?.bytes ?? 0);
  }
}
