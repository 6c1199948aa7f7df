// Watches the ledger and crashes a move's source, destination or leader in a chosen phase.
// A crash counts for a phase only if the move was still in it, or passed through it in that very record.

import type { Random } from "../../src/base/kernel/random.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { firstPhase, type MovePhase, type MoveView, type PastMove } from "../../src/control/ledger/move.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { type Cell, cellName, entered, victims } from "./move-cells.js";
import type { Seat, World } from "./world.js";

/** Crash probability per step of a move, in general and for the phase that the run targets. */
const crashProbability = 0.35;
const deadlyAimed = 0.8;
/** Minimum interval between crashes, so that moves can still make progress. */
const gapMs = 400;

export interface MoveCrashesOptions {
  readonly strikes: boolean;
  /** The combination of phase and process that this run targets. */
  readonly aim: Cell | undefined;
  /** Crashes a node and wipes its disk, if the run may lose a disk now. */
  readonly wipe: (seat: Seat) => boolean;
}

interface Step {
  readonly view: ClusterView;
  readonly id: number;
  readonly move: MoveView | PastMove;
  readonly phase: MovePhase;
  /** The leader that wrote the record. */
  readonly leader: string;
}

export class MoveCrashes {
  /** Crash counts by `strategy phase victim`. */
  readonly counts = new Map<string, number>();
  /** Move counts by strategy and outcome. */
  readonly ends = new Map<string, number>();
  stopped = false;
  private lastMs = 0;

  constructor(
    private readonly world: World,
    private readonly random: Random,
    private readonly options: MoveCrashesOptions,
  ) {}

  /** Call after a ledger record with move events is stored and applied to `view`. */
  onStored(view: ClusterView, events: readonly LedgerEvent[], writer: string): void {
    for (const event of events) {
      if (event.kind === "moveEnded") this.countEnd(view, event.move, event.outcome);
      const id = event.kind === "moveStarted" ? event.move.id : event.kind === "moveAdvanced" ? event.move : undefined;
      const move = view.moves.get(id ?? 0) ?? view.pastMoves.find((past) => past.id === id);
      if (id === undefined || move === undefined) continue;
      const phase = event.kind === "moveAdvanced" ? event.phase : firstPhase(move.strategy);
      add(this.counts, cellName({ strategy: move.strategy, phase, victim: entered }));
      if (this.options.strikes && !this.stopped) this.plan({ view, id, move, phase, leader: writer });
    }
  }

  private countEnd(view: ClusterView, id: number, outcome: string): void {
    const strategy = view.pastMoves.find((move) => move.id === id)?.strategy ?? "unknown";
    add(this.ends, `${strategy} ${outcome}`);
  }

  private plan(step: Step): void {
    const { random, options } = this;
    const { move, phase } = step;
    const isAimed = options.aim?.strategy === move.strategy && options.aim.phase === phase;
    if (random.next() >= (isAimed ? deadlyAimed : crashProbability)) return;
    const drawn = victims[random.below(victims.length)] ?? "leader";
    const victim = isAimed ? (options.aim?.victim ?? drawn) : drawn;
    const cell: Cell = { strategy: move.strategy, phase, victim };
    const name = victim === "source" ? move.from : victim === "destination" ? move.to : step.leader;
    // If the move left the phase in the same record, the crash must happen now.
    if (step.view.moves.get(step.id)?.phase !== phase) return this.after(0, () => this.strike(cell, name));
    this.after(this.delayMs(), () => {
      if (step.view.moves.get(step.id)?.phase === phase) this.strike(cell, name);
    });
  }

  /** No delay, the few messages that most phases last, or long enough to hit a copy or comparison. */
  private delayMs(): number {
    const how = this.random.next();
    const share = this.random.next();
    return how < 0.3 ? 0 : share * (how < 0.6 ? 4 : how < 0.85 ? 60 : 600);
  }

  private after(delayMs: number, act: () => void): void {
    this.world.clock.after(delayMs, () => {
      if (!this.stopped) act();
    });
  }

  private strike(cell: Cell, name: string): void {
    const { world, options } = this;
    const seat = world.seats.find((one) => one.name === name);
    const { nowMs } = world.clock;
    if (seat?.host === undefined || nowMs - this.lastMs < gapMs) return;
    this.lastMs = nowMs;
    const { victim, strategy, phase } = cell;
    add(this.counts, cellName(cell));
    world.options.trace.note(nowMs, "fault", "moveCrash", () => `${name}, ${victim} of ${strategy} while ${phase}`);
    if (victim !== "leader" && this.random.next() < 0.5 && options.wipe(seat)) return;
    world.crash(seat, `${victim} while ${phase}`);
  }
}

function add(sums: Map<string, number>, name: string): void {
  sums.set(name, (sums.get(name) ?? 0) + 1);
}
