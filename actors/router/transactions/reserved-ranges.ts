// Reserves ranges at the primaries of their fragments, and confirms and releases them (`src/data/fragment/reservations.ts`).
// A split, merge or failover ends a reservation. It is not followed: the confirmation fails instead.

import type { Context } from "../../../src/base/kernel/context.js";
import { type Effects, none } from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import { intersect, sameRange } from "../../../src/data/fragment/range.js";
import type { RangePhase, TransactionId } from "../../../src/data/query/phase.js";
import type { FilteredRange, Grant } from "../../../src/data/query/reservation-phase.js";
import type { PositionRange } from "../../../src/data/table/table.js";
import { unnamedGroup } from "../../../src/prediction/load/group.js";
import type { Operation, Outcome } from "../call.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { type OperationSpec, type Services, send } from "../services.js";
import type { Callback } from "./read-rows.js";
import { rangeTuning } from "./tuning.js";

export interface WantedRange {
  readonly table: Located;
  readonly range: FilteredRange;
  readonly isExclusive: boolean;
}

/** The wanted ranges within one fragment. */
interface Share {
  readonly table: Located;
  readonly fragment: FragmentView["id"];
  readonly bounds: PositionRange;
  readonly ranges: FilteredRange[];
  isExclusive: boolean;
  grant?: Grant;
}

export class ReservedRanges {
  private readonly shares: readonly Share[];
  /** A table that was dropped has no fragments, so nothing would be reserved. */
  private readonly gone: Located | undefined;
  private isReleased = false;

  constructor(
    private readonly services: Services,
    private readonly pending: PendingRequest,
    private readonly id: TransactionId,
    wanted: readonly WantedRange[],
  ) {
    this.shares = sharesOf(services, wanted);
    this.gone = wanted.find(({ table: { def } }) => services.locations.table(def.name)?.def.id !== def.id)?.table;
  }

  /** `then` gets the first fault, or undefined once all ranges are reserved. */
  reserve(holdMs: number, then: Callback<Fault | undefined>, context: Context): Effects {
    if (this.gone !== undefined) return then(interrupted(this.gone), context);
    const phaseOf = ({ ranges, isExclusive }: Share) =>
      ({ kind: "reserve", id: this.id, ranges, holdMs, isExclusive }) as const;
    return this.askAll(phaseOf, then, context);
  }

  /** Succeeds only if no other writer has changed the ranges, and the cluster time is before `untilMs`. */
  confirm(untilMs: number | undefined, then: Callback<Fault | undefined>, context: Context): Effects {
    return this.askAll(({ grant = [0, 0] }) => ({ kind: "confirm", id: this.id, grant, untilMs }), then, context);
  }

  /** Does not wait for replies, because a reservation also ends by itself. No callback is called afterwards. */
  release(context: Context): Effects {
    if (this.isReleased) return none;
    this.isReleased = true;
    const { dispatcher, locations } = this.services;
    return this.shares.flatMap(({ table, fragment }) => {
      const operation: Operation = {
        ...{ table, access: "write", onlyChecks: true, group: unnamedGroup, lane: "prompt", anyReplica: false },
        ...{
          deadlineMs: context.nowMs + rangeTuning.releaseTimeoutMs,
          attemptTimeoutMs: rangeTuning.releaseTimeoutMs,
          bytes: 64,
        },
        find: () => locations.fragment(table, fragment),
        abandonReason: ({ attempts }) => (attempts >= rangeTuning.releaseTries ? interrupted(table) : undefined),
        opFor: () => ({ op: "write", requestId: this.id, steps: [], phase: { kind: "release", id: this.id } }),
        done: () => none,
      };
      return dispatcher.submit(operation, context).effects;
    });
  }

  private askAll(phaseOf: (share: Share) => RangePhase, then: Callback<Fault | undefined>, context: Context): Effects {
    let open = this.shares.length;
    if (open === 0) return then(undefined, context);
    const onOutcome = (share: Share, outcome: Outcome, later: Context): Effects => {
      if (open === 0 || this.isReleased) return none;
      if ("fault" in outcome) {
        open = 0;
        return then(outcome.fault.code === "CONFLICT" ? interrupted(share.table) : outcome.fault, later);
      }
      const [epoch = 0, serial = 0] = outcome.result.op === "write" ? outcome.result.versions : [];
      share.grant ??= [epoch, serial];
      return --open === 0 ? then(undefined, later) : none;
    };
    return this.shares.flatMap((share) =>
      open === 0
        ? none
        : this.ask(share, phaseOf(share), (outcome, later) => onOutcome(share, outcome, later), context),
    );
  }

  private ask(share: Share, phase: RangePhase, done: OperationSpec["done"], context: Context): Effects {
    const { services } = this;
    const { table, fragment, bounds, ranges } = share;
    const requestId = services.requestId(context);
    const find = () => services.locations.fragment(table, fragment);
    const spec: OperationSpec = {
      ...{ access: "write", onlyChecks: true, cannotCommit: true, read: undefined, find, done },
      lane: phase.kind === "reserve" ? "waiting" : "prompt",
      bytes: ranges.reduce((sum, { from }) => sum + 2 * from.length + 32, 64),
      abandonReason: () => {
        const current = find();
        return this.isReleased || current === undefined || !sameRange(current, bounds) ? interrupted(table) : undefined;
      },
      opFor: () => ({ op: "write", requestId, steps: [], phase }),
    };
    return send(services, this.pending, table, spec, context);
  }
}

function sharesOf({ locations }: Services, wanted: readonly WantedRange[]): readonly Share[] {
  const shares = new Map<FragmentView["id"], Share>();
  for (const { table, range, isExclusive } of wanted)
    for (const { id, from, to } of locations.fragmentsIn(table, range.from, range.to)) {
      const bounds = { from, to };
      const part = intersect(range, bounds);
      if (part === undefined) continue;
      const share = shares.get(id) ?? { table, fragment: id, bounds, ranges: [], isExclusive };
      share.ranges.push({ ...part, filter: range.filter });
      share.isExclusive ||= isExclusive;
      shares.set(id, share);
    }
  return [...shares.values()];
}

function interrupted({ def }: Located): Fault {
  return fault("UNAVAILABLE", `a range of table ${def.name} could not be kept unchanged for long enough`);
}
