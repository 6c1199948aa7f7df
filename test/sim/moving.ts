// A simulated administrator who starts and cancels moves, based on the stored ledger.

import type { Random } from "../../src/base/kernel/random.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { emptyView, fold } from "../../src/control/ledger/fold.js";
import { firstPhase, moveNumber, type Strategy } from "../../src/control/ledger/move.js";
import { decodeLedgerRecord } from "../../src/control/ledger/record.js";
import type { ClusterView, FragmentView } from "../../src/control/ledger/view.js";
import type { MoveCrashes } from "./move-crashes.js";
import type { Profile } from "./profile.js";
import type { World } from "./world.js";

export interface Ordered {
  readonly fragment: number;
  readonly from: string;
  readonly to: string;
  /** Nodes with a replica, `from` among them. */
  readonly holders: readonly string[];
}

const againMs = 400;
/** Probability of a rollback after each step, in runs that target rollbacks. */
const targetedRollbackRate = 0.6;
/** A leader-only move ends once its destination serves, so the destination is paused to allow a rollback. */
const pauseMs = 5000;

export class Moving {
  private readonly views: ClusterView[] = [];
  /** Moves that were started and not cancelled. */
  private readonly begun = new Set<number>();
  /** Fragments with a changed replica count, with the functions that restore it. */
  private readonly recounted = new Map<number, () => void>();
  private stopped = false;

  constructor(
    private readonly world: World,
    private readonly crashes: MoveCrashes,
    private readonly random: Random,
    private readonly profile: Pick<Profile, "rollbackRate" | "aim">,
  ) {
    const names = new Map<string, ClusterView>();
    for (let partition = 0; partition < world.options.shape.partitions; partition++) {
      const view = emptyView(partition);
      this.views.push(view);
      names.set(streams.ledger(partition), view);
    }
    world.log.onStored.push((stream, { seq, bytes, writer }) => {
      const view = names.get(stream);
      const record = view === undefined ? undefined : decodeLedgerRecord(bytes);
      if (view === undefined || record?.ok !== true) return;
      if (!fold(view, seq, record.value)) return;
      this.crashes.onStored(view, record.value.events, writer);
      for (const event of record.value.events) this.regret(view, event);
    });
  }

  /** Sometimes cancels a move soon after a step, or rolls it back after its handover. */
  private regret(view: ClusterView, event: LedgerEvent): void {
    const id = event.kind === "moveStarted" ? event.move.id : event.kind === "moveAdvanced" ? event.move : undefined;
    const move = view.moves.get(id ?? 0);
    if (id === undefined || move === undefined || this.stopped) return;
    const { aim, rollbackRate } = this.profile;
    const isAimed = aim?.strategy === move.strategy && aim.phase === "rollingBack";
    // Before the handover, the move would be cancelled instead of rolled back.
    const early = move.phase === firstPhase(move.strategy) && move.strategy !== "leader-only";
    const share = isAimed ? (early ? 0 : targetedRollbackRate) : rollbackRate;
    if (this.random.next() >= share) return;
    const host = this.world.seats.find(({ name }) => name === move.to)?.host;
    if (move.strategy === "leader-only") host?.pause(pauseMs);
    const number = moveNumber(id, { partition: view.partition, partitions: this.views.length });
    this.begun.add(number);
    this.world.clock.after(this.random.next() * (this.random.next() < 0.5 ? 10 : 500), () => this.takeBack(number));
  }

  /** Moves a random fragment to a node without a replica, and cancels the move if it still runs after `forMs`. */
  order(strategy: Strategy, forMs: number, random: Random): Ordered | undefined {
    const { view, fragment } = this.anyFragment(random) ?? {};
    if (view === undefined || fragment === undefined || view.moving.has(fragment.id)) return undefined;
    const to = this.destinationFor(view, fragment, random);
    const table = view.tables.get(fragment.table)?.name;
    if (to === undefined || table === undefined) return undefined;
    this.ask("move", { table, fragment: fragment.id, to, strategy }, (body) => {
      const { move } = body as { move?: unknown };
      if (typeof move !== "number") return;
      this.begun.add(move);
      this.world.clock.after(this.stopped ? 0 : forMs, () => this.takeBack(move));
    });
    return { fragment: fragment.id, from: fragment.primary, to, holders: fragment.replicas.map(({ node }) => node) };
  }

  /** Transfers the primary role or moves a follower, without a later cancellation. */
  nudge(strategy: "leader-only" | "log-shipping", random: Random): Ordered | undefined {
    const { view, fragment } = this.anyFragment(random) ?? {};
    if (view === undefined || fragment === undefined || view.moving.has(fragment.id)) return undefined;
    const table = view.tables.get(fragment.table)?.name;
    const backups = fragment.replicas.filter(({ node, state }) => node !== fragment.primary && state === "ready");
    const backup = backups[random.below(Math.max(1, backups.length))]?.node;
    const spare = strategy === "leader-only" ? backup : this.destinationFor(view, fragment, random);
    if (table === undefined || backup === undefined || spare === undefined) return undefined;
    const from = strategy === "leader-only" ? fragment.primary : backup;
    const body = { table, fragment: fragment.id, to: spare, strategy, ...(strategy === "leader-only" ? {} : { from }) };
    this.ask("move", body, (answer) => {
      const { move } = answer as { move?: unknown };
      if (typeof move === "number") this.begun.add(move);
    });
    return { fragment: fragment.id, from, to: spare, holders: fragment.replicas.map(({ node }) => node) };
  }

  /** Changes a random fragment's replica count for a while. */
  recount(count: number, forMs: number, random: Random): number | undefined {
    const { view, fragment } = this.anyFragment(random) ?? {};
    const table = view?.tables.get(fragment?.table ?? 0)?.name;
    if (fragment === undefined || table === undefined || this.recounted.has(fragment.id)) return undefined;
    const body = { table, fragment: fragment.id };
    const undo = (): void => this.ask("replicas", { ...body, replicas: 0 }, () => this.recounted.delete(fragment.id));
    // Restore the count only after the change is acknowledged.
    this.recounted.set(fragment.id, () => {});
    this.ask("replicas", { ...body, replicas: count }, () => {
      if (this.stopped) return undo();
      let undone = false;
      const once = (): void => {
        if (!undone) undo();
        undone = true;
      };
      this.recounted.set(fragment.id, once);
      this.world.clock.after(forMs, once);
    });
    return fragment.id;
  }

  /** Cancels running moves and starts no more. */
  stop(): void {
    this.stopped = true;
    this.crashes.stopped = true;
    for (const move of this.begun) this.takeBack(move);
    for (const undo of this.recounted.values()) undo();
  }

  private takeBack(move: number): void {
    if (!this.begun.has(move)) return;
    this.ask("rollbackMove", { move }, (body) => {
      const text = JSON.stringify(body);
      if (text.includes("use cancel")) return this.ask("cancelMove", { move }, () => this.begun.delete(move));
      if (text.includes("NOT_POSSIBLE") && text.includes("to take fragment"))
        return this.world.clock.after(againMs, () => this.takeBack(move));
      this.begun.delete(move);
    });
  }

  /** Retries until the reply is final. */
  private ask(op: string, body: object, done: (body: unknown) => void): void {
    const { network, clock } = this.world;
    network.ask("u0", subjects.cluster(op), { ...body, deadlineMs: 3000 }, 3500, (outcome) => {
      const text = outcome.kind === "answer" ? JSON.stringify(outcome.body) : "";
      const settled = text !== "" && (!text.includes('"fault"') || /NOT_POSSIBLE|NOT_FOUND|UNKNOWN_[A-Z]+"/.test(text));
      const unknown = text.includes("UNKNOWN_OUTCOME");
      if (settled && !unknown) done(outcome.kind === "answer" ? outcome.body : undefined);
      else clock.after(againMs, () => this.ask(op, body, done));
    });
  }

  private anyFragment(random: Random): { view: ClusterView; fragment: FragmentView } | undefined {
    const all = this.views.flatMap((view) => [...view.fragments.values()].map((fragment) => ({ view, fragment })));
    return all[random.below(Math.max(1, all.length))];
  }

  private destinationFor(view: ClusterView, fragment: FragmentView, random: Random): string | undefined {
    const held = new Set(fragment.replicas.map(({ node }) => node));
    const zones = new Set(
      fragment.replicas.filter(({ node }) => node !== fragment.primary).map(({ node }) => view.nodes.get(node)?.zone),
    );
    const free = [...view.nodes.values()]
      .filter(({ id, zone, state, draining }) => !held.has(id) && state === "up" && !draining && !zones.has(zone))
      .map(({ id }) => id)
      .sort();
    return free[random.below(Math.max(1, free.length))];
  }
}
