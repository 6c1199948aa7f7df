// Coordinator. Owns a transaction from its request to its answer: its rows are grouped by fragment, all are asked at once to hold theirs, and when all do it is
// committed, and answered. What follows (`settle.ts`) nobody waits for.
// - A router keeps nothing that is needed later: if it dies, the rows' primaries find the outcome.
// - Those that want the same rows go one after the other (`turns.ts`), as far as they come to the same router.
// - A try that failed only because others were in the way, or rows moved, is made again under a new id, as old as the first, until the request's time is over.
// - A no is told to the client only when it is certain: some row can never be held any more.
// - Rows that lie in one fragment are written as a batch is.
// - Values that are unique over many fragments change with their rows: what that takes beside the steps that were asked for is in `claims.ts`.
// Long because all ends of a try are read side by side.

import { digestOf } from "../../../src/fragment/request-digest.js";
import { byteText, sameBytes } from "../../../src/kernel/bytes.js";
import type { Context } from "../../../src/kernel/context.js";
import { type Effect, type Effects, none } from "../../../src/kernel/effect.js";
import { type Fault, fault, retryOf } from "../../../src/kernel/fault.js";
import { type Exchange, exchangesWanted } from "../../../src/query/claims.js";
import { decodeTransaction, type TableStep } from "../../../src/query/decode-transaction.js";
import { drawId, type Once, type Phase, type Place, type Told, type TransactionId } from "../../../src/query/phase.js";
import type { WriteStep } from "../../../src/query/query.js";
import type { Position } from "../../../src/table/table.js";
import type { Call, Outcome } from "../call.js";
import type { Located } from "../locations.js";
import type { PendingRequest } from "../request-tracker.js";
import { type Services, send } from "../services.js";
import {
  type Extra,
  exchangesFor,
  keep,
  mend,
  note,
  noteInserts,
  noUpkeep,
  type Upkeep,
  type ValueStep,
  type Whole,
  wholeOf,
} from "./claims.js";
import { contest, type Seen, takenFault } from "./contest.js";
import { olderNode } from "./older-node.js";
import { decodeOverdue, finish, type Parties, settle } from "./settle.js";
import { cannotBe, dropped, type Heard, tell } from "./tell.js";
import { createTurns, type Wanted } from "./turns.js";

export interface Transactions {
  /** All tables that the body names are known. */
  begin(pending: PendingRequest, body: unknown, context: Context): Effects;
  /** Begins with steps that are decoded already. */
  carryOut(request: Wish, context: Context): Effects;
  /** A primary holds rows and does not hear the outcome. */
  settle(body: unknown, context: Context): Effects;
  /** Tries that paused go on. */
  retry(context: Context): Effects;
  /** The time of some requests is over: what was begun for them is called off, or its rows would stay held until somebody asks. */
  swept(context: Context): Effects;
}

export const transactionsTimer = "router/transactions";
/** A part is sent no more often than this: a try that is stuck makes room for the next one, long before its fragments forget it. */
const triesPerPart = 4;
const triesAtOnce = 8;
const firstPauseMs = 2;
const longestPauseMs = 64;
const settledAtOnce = 1024;

export interface Wish {
  readonly pending: PendingRequest;
  readonly steps: readonly TableStep<Located>[];
  readonly once: Once;
  readonly upkeep: Upkeep;
  /** Of writes to one table: sends them as they were asked. Once they are committed, the primary answers from what it remembers. */
  readonly alone?: (context: Context) => Effects;
  /** A value that a row wants is another one's. By default that is refused. */
  readonly taken?: (wanted: ValueStep, owner: Position, row: Seen | undefined, context: Context) => Effects;
}

interface Request extends Wish {
  /** Of the first try. */
  firstId: TransactionId | undefined;
  tries: number;
}

/** One try of a request. */
interface Attempt {
  readonly request: Request;
  readonly whole: Whole;
  readonly parties: Parties;
  /** `open`: its rows were asked for. */
  state: "waits" | "open" | "ends";
}

interface Part {
  readonly table: Located;
  readonly steps: readonly WriteStep[];
  /** Where they stand in the request. */
  readonly places: readonly number[];
}

export function createTransactions(services: Services): Transactions {
  const { tracker, locations } = services;
  const paused = new Map<Request, number>();
  const settling = new Set<TransactionId>();
  const turns = createTurns<Attempt>();
  /** Those that wait for their turn, or whose outcome is open. */
  const unsettled = new Set<Attempt>();

  function userTable(name: string): Located | undefined {
    const located = locations.table(name);
    return located?.def.valuesOf === undefined ? located : undefined;
  }

  function attempt(request: Request, context: Context): Effects {
    const { pending, upkeep } = request;
    if (pending.finished) return none;
    request.tries++;
    const gone = request.steps.find(({ table }) => locations.table(table.def.name)?.def.id !== table.def.id);
    if (gone !== undefined) return tracker.refuse(pending, dropped(gone.table));
    const whole = wholeOf(services, request.steps, upkeep);
    // An index was made or dropped a moment ago: the primaries know better what there is to do.
    if (whole === undefined) upkeep.exchanges.clear();
    if (whole?.twice !== undefined) return taken(request, whole.twice.wants, whole.twice.has, undefined, context);
    const parts = whole === undefined ? undefined : partsOf(services, whole.steps);
    if (whole === undefined || parts === undefined) return pause(request, fragmentsUnknown, context);
    const [only] = parts;
    if (parts.length === 1 && only !== undefined)
      return request.alone === undefined ? writeOne(request, only, context) : request.alone(context);
    const draw = (): TransactionId => drawId(context.wallMs, (bytes) => context.random.hex(bytes), request.firstId);
    // As old as its request, however long it waits for its turn.
    request.firstId ??= draw();
    const { parties, wanted } = partiesOf(draw(), whole.steps);
    const one: Attempt = { request, whole, parties, state: "waits" };
    unsettled.add(one);
    if (turns.enter(one, wanted)) return prepare(one, parts, context);
    pending.waitingFor = "other transactions want some of the rows";
    return none;
  }

  /** Its rows are free, as far as this router knows: others may go for them. */
  function leave(one: Attempt, context: Context): Effects {
    unsettled.delete(one);
    return goOn(turns.leave(one), context);
  }

  /** Some are free before others: only those that want rows of a fragment that does not answer wait for it. */
  function leaveRows(one: Attempt): Heard {
    return (places, context) => goOn(turns.leave(one, places.map(rowName)), context);
  }

  function goOn(first: readonly Attempt[], context: Context): Effects {
    const effects: Effect[] = [];
    const all = [...first];
    for (const next of all) {
      const { request } = next;
      const parts = request.pending.finished ? undefined : partsOf(services, next.whole.steps);
      if (parts !== undefined) effects.push(...prepare(next, parts, context));
      else {
        unsettled.delete(next);
        all.push(...turns.leave(next));
        effects.push(...pause(request, fragmentsUnknown, context));
      }
    }
    return effects;
  }

  /** At once, unless it goes on like that. */
  function again(request: Request, why: string, context: Context): Effects {
    return request.tries < triesAtOnce ? attempt(request, context) : pause(request, why, context);
  }

  function succeed({ pending, alone }: Request, context: Context): Effects {
    return alone === undefined ? tracker.answer(pending, committed) : alone(context);
  }

  function pause(request: Request, why: string, context: Context): Effects {
    request.pending.waitingFor = why;
    const growing = Math.min(longestPauseMs, firstPauseMs * 2 ** Math.min(request.tries - 1, 6));
    const afterMs = growing * (0.5 + context.random.next());
    paused.set(request, context.nowMs + afterMs);
    return arm(context);
  }

  /** At the earliest of those that pause. */
  function arm({ nowMs }: Context): Effects {
    if (paused.size === 0) return none;
    const afterMs = Math.max(1, Math.ceil(Math.min(...paused.values()) - nowMs));
    return [{ kind: "wake", name: transactionsTimer, afterMs }];
  }

  /** All rows are in one fragment: today's path, at today's price. */
  function writeOne(request: Request, { table, steps }: Part, context: Context): Effects {
    const { pending, once } = request;
    const ends = (call: Call): Fault | undefined => {
      const isOpen = call.maybeDone && call.lastFault?.detail?.certain !== true;
      return call.tries === 0 || isOpen ? undefined : cannotBe(services, table, steps);
    };
    const done = (outcome: Outcome, later: Context): Effects => {
      if (!("fault" in outcome)) return tracker.answer(pending, committed);
      const wanted = exchangesWanted(outcome.fault);
      if (wanted !== undefined) {
        note(request.upkeep, table, steps, wanted);
        return again(request, valuesChange, later);
      }
      if (outcome.fault.code === "SPANS_FRAGMENTS") return attempt(request, later);
      return tracker.refuse(pending, outcome.fault);
    };
    const opFor = () => ({ op: "write", requestId: once.requestId, steps }) as const;
    return send(services, pending, table, { ...partSpec(table, steps), ends, opFor, done }, context);
  }

  function partSpec(table: Located, steps: readonly WriteStep[]) {
    const [first] = steps;
    const bytes = bytesOf(steps);
    const find = () => (first === undefined ? undefined : locations.fragmentAt(table, first.position));
    return { access: "write", lane: "quick", read: undefined, bytes, find } as const;
  }

  function prepare(one: Attempt, parts: readonly Part[], context: Context): Effects {
    const { request, parties } = one;
    const { pending, once } = request;
    const { id, home, others } = parties;
    let open = parts.length;
    one.state = "open";
    const faults: Fault[] = [];
    let no: Told | undefined;
    let isOpenAtHome = true;
    let wantsMore = false;
    const onPart = (part: Part, isHome: boolean, outcome: Outcome, later: Context): Effects => {
      if (one.state !== "open") return none;
      const told = "fault" in outcome ? outcome.fault : toldOf(outcome);
      if (isHome) isOpenAtHome = "code" in told;
      const wanted = "code" in told ? undefined : wantedBy(told);
      if ("code" in told) faults.push(told);
      else if (wanted !== undefined) {
        note(request.upkeep, part.table, part.steps, wanted);
        wantsMore = true;
      } else if (told.state !== "held" && told.state !== "committed" && (no === undefined || isHome))
        no = no?.state === "refused" && told.state === "refused" ? no : placed(told, part.places);
      open--;
      // Home alone knows whether an earlier try of the request was carried out: then this one is refused for that.
      const isCertain = no !== undefined && (no.state !== "refused" || !isOpenAtHome);
      if (open > 0 && !isCertain) return none;
      one.state = "ends";
      if (no !== undefined && isCertain) return refused(one, no, later);
      const [why] = faults;
      if (why !== undefined) return callOff(one, why, later);
      if (wantsMore) return refused(one, { state: "busy" }, later, valuesChange);
      const over = (last: Context): Effects => leave(one, last);
      return [...succeed(request, later), ...finish(services, parties, true, later, () => none, over, leaveRows(one))];
    };
    return parts.flatMap((part) => {
      const { table, steps } = part;
      const isHome = home.tableId === table.def.id && home.table === table.def.name && holds(steps, home);
      const exchanges = exchangesFor(request.upkeep, table, steps);
      const atHome = isHome ? { others, once } : {};
      const phase: Phase = { kind: "prepare", id, home, ...atHome, ...(exchanges === undefined ? {} : { exchanges }) };
      const ends = ({ tries }: Call): Fault | undefined =>
        tries >= triesPerPart ? stuck : tries === 0 ? undefined : partFault(services, part);
      const opFor = () => ({ op: "write", requestId: id, steps, phase }) as const;
      const done = (outcome: Outcome, later: Context): Effects => onPart(part, isHome, outcome, later);
      // It may wait for others, and a message is answered as a whole: another's rows would wait with it, and so in a circle.
      const spec = { ...partSpec(table, steps), lane: "waiting" } as const;
      return send(services, pending, table, { ...spec, ends, opFor, done }, context);
    });
  }

  /** Some row can never be held: it is certain, and the others may go. `atOnce`: why it is worth another try right now. */
  function refused(one: Attempt, told: Told, context: Context, atOnce?: string): Effects {
    const { request, parties, whole } = one;
    const { pending, steps } = request;
    const outcome = { kind: "end", id: parties.id, committed: false } as const;
    const over = (_told: unknown, later: Context): Effects => leave(one, later);
    const letGo = tell(services, [parties.home, ...parties.others], outcome, context, over, leaveRows(one));
    if (atOnce !== undefined) return [...letGo, ...again(request, atOnce, context)];
    if (told.state === "repeated") return [...succeed(request, context), ...letGo];
    if (told.state !== "refused" || told.why === undefined)
      return [...letGo, ...pause(request, "other transactions hold some of the rows", context)];
    const { step } = told.why.detail ?? {};
    const extra = told.why.code === "CONFLICT" ? whole.extras[Number(step) - steps.length] : undefined;
    if (extra !== undefined) return [...letGo, ...onValue(request, extra, context)];
    return [...tracker.refuse(pending, named(request, told.why)), ...letGo];
  }

  /** A step that was not asked for cannot be: values are not as they were thought to be. */
  function onValue(request: Request, extra: Extra, context: Context): Effects {
    const { upkeep, pending } = request;
    const free = (mending: Upkeep["mending"], later: Context): Effects => {
      mend(upkeep, mending);
      return again(request, valuesChange, later);
    };
    if (extra.kind === "mend") return free(undefined, context);
    if (extra.kind === "take") {
      const ways = {
        free,
        taken: (owner: Position, row: Seen, later: Context): Effects => taken(request, extra, owner, row, later),
      };
      return contest(services, pending, extra, ways, context);
    }
    keep(upkeep, extra);
    return again(request, valuesChange, context);
  }

  function taken(
    request: Request,
    wanted: ValueStep,
    owner: Position,
    row: Seen | undefined,
    context: Context,
  ): Effects {
    if (request.taken !== undefined) return request.taken(wanted, owner, row, context);
    const why = takenFault(services, wanted, owner);
    const step = request.steps.findIndex(
      ({ table, step }) =>
        table.def.id === wanted.table.def.id &&
        sameBytes(step.position, wanted.exchange.position) &&
        step.act !== "check",
    );
    return tracker.refuse(request.pending, named(request, fault(why.code, why.message, { ...why.detail, step })));
  }

  /** Somebody did not answer, so home decides. */
  function callOff(one: Attempt, why: Fault, context: Context): Effects {
    const { request, parties } = one;
    const { pending } = request;
    // Until home has said so, nothing is certain.
    pending.orders++;
    const then = (isCommitted: boolean | undefined, later: Context): Effects => {
      if (pending.finished) return none;
      if (isCommitted === true) return succeed(request, later);
      if (isCommitted === undefined) return none;
      pending.orders--;
      const isFinal = why !== stuck && why.code !== "SPANS_FRAGMENTS" && retryOf(why.code) === "no";
      return isFinal ? tracker.refuse(pending, why) : pause(request, why.message, later);
    };
    return finish(services, parties, false, context, then, (later) => leave(one, later), leaveRows(one));
  }

  return {
    begin(pending, body, context) {
      const old = olderNode(services);
      if (old !== undefined) return tracker.refuse(pending, old);
      const asked = decodeTransaction(body, userTable, services.hash);
      if (!asked.ok) return tracker.refuse(pending, asked.fault);
      const { steps, deadlineMs, requestId = services.requestId(context) } = asked.value;
      tracker.grant(pending, deadlineMs, context);
      pending.requestId = requestId;
      const all = steps.map(({ step }) => step);
      if (!tracker.hold(pending, 2 * bytesOf(all))) return tracker.refuse(pending, noRoom);
      const writes = all.filter(({ act }) => act !== "check").length;
      const once = { requestId, digest: digestOf(requestId, all), writes };
      const upkeep = noUpkeep();
      noteInserts(upkeep, steps);
      return attempt({ pending, steps, once, upkeep, firstId: undefined, tries: 0 }, context);
    },
    carryOut: (wish, context) => attempt({ ...wish, firstId: undefined, tries: 0 }, context),
    settle(body, context) {
      const overdue = decodeOverdue(body);
      if (overdue === undefined || settling.has(overdue.id) || settling.size >= settledAtOnce) return none;
      settling.add(overdue.id);
      return settle(services, overdue, context, () => settling.delete(overdue.id));
    },
    retry(context) {
      const due = [...paused].filter(([{ pending }, dueMs]) => dueMs <= context.nowMs || pending.finished);
      for (const [request] of due) paused.delete(request);
      return [...due.flatMap(([request]) => attempt(request, context)), ...arm(context)];
    },
    swept(context) {
      const effects: Effect[] = [];
      for (const one of [...unsettled]) {
        if (!one.request.pending.finished || !unsettled.has(one)) continue;
        if (one.state === "waits") effects.push(...leave(one, context));
        if (one.state !== "open") continue;
        one.state = "ends";
        effects.push(...callOff(one, stuck, context));
      }
      return effects;
    },
  };
}

const committed = { committed: true };
const valuesChange = "values of unique indexes change meanwhile";
const fragmentsUnknown = "rows whose fragments are not known yet";
const stuck = fault("UNAVAILABLE", "a fragment does not answer");
const noRoom = fault("OVERLOADED", "this router holds as many bytes as it may; try again later", { retryAfterMs: 20 });

function bytesOf(steps: readonly WriteStep[]): number {
  return steps.reduce((sum, { document, position }) => sum + document.length + position.length + 32, 64);
}

/** An index may be dropped in the middle: then its values need no care any more. */
function partFault(services: Services, { table, steps }: Part): Fault | undefined {
  const why = cannotBe(services, table, steps);
  return why?.code === "UNKNOWN_TABLE" && table.def.valuesOf !== undefined ? fault("UNAVAILABLE", valuesChange) : why;
}

function toldOf(outcome: Exclude<Outcome, { readonly fault: Fault }>): Told | Fault {
  const told = outcome.result.op === "write" ? outcome.result.told : undefined;
  return told ?? fault("INTERNAL", "a node answered something else than it was asked");
}

function wantedBy(told: Told): readonly Exchange[] | undefined {
  return told.state === "refused" && told.why !== undefined ? exchangesWanted(told.why) : undefined;
}

/** A refusal knows the step by its place in its fragment's part: here it gets the one among all. */
function placed(told: Told, places: readonly number[]): Told {
  if (told.state !== "refused" || told.why === undefined) return told;
  const { code, message, detail } = told.why;
  const step = places[typeof detail?.step === "number" ? detail.step : 0] ?? 0;
  return { state: "refused", why: fault(code, message, { ...detail, step }) };
}

/** Says which of several operations it is about, as their request has them. */
function named({ steps, alone }: Request, { code, message, detail }: Fault): Fault {
  const { step = 0, ...rest } = detail ?? {};
  if (alone === undefined) return fault(code, `ops[${String(step)}]: ${message}`, { ...rest, step });
  if (steps.length === 1) return fault(code, message, rest);
  return fault(code, `step ${Number(step) + 1} of ${steps.length}: ${message}`, { ...rest, step });
}

function holds(steps: readonly WriteStep[], { position }: Place): boolean {
  return steps.some((step) => step.position === position);
}

/** Steps by the fragment of their rows, each part in the order of the request. Undefined: some are not known yet. */
function partsOf({ locations }: Services, steps: readonly TableStep<Located>[]): readonly Part[] | undefined {
  const parts = new Map<number, { readonly table: Located; readonly steps: WriteStep[]; readonly places: number[] }>();
  for (const [place, { table, step }] of steps.entries()) {
    const fragment = locations.fragmentAt(table, step.position);
    if (fragment === undefined) return undefined;
    const part = parts.get(fragment.id);
    if (part === undefined) parts.set(fragment.id, { table, steps: [step], places: [place] });
    else {
      part.steps.push(step);
      part.places.push(place);
    }
  }
  return [...parts.values()];
}

function rowName({ table, position }: Pick<Place, "table" | "position">): string {
  return `${table} ${byteText(position)}`;
}

/** Home is the first row that is written: nobody else can hold it meanwhile, so a repeated request meets itself there. */
function partiesOf(
  id: TransactionId,
  steps: readonly TableStep<Located>[],
): { readonly parties: Parties; readonly wanted: Wanted } {
  const places = new Map<string, Place & { readonly writes: boolean }>();
  for (const { table, step } of steps) {
    const { id: tableId, name } = table.def;
    const key = rowName({ table: name, position: step.position });
    const known = places.get(key);
    const writes = step.act !== "check" || known?.writes === true;
    places.set(key, { table: name, tableId, position: known?.position ?? step.position, writes });
  }
  const all = [...places.values()];
  const home = all.find(({ writes }) => writes) ?? all[0];
  if (home === undefined) throw new Error("a transaction without rows");
  const placeOf = ({ table, tableId, position }: Place): Place => ({ table, tableId, position });
  const others = all.filter((place) => place !== home).map(placeOf);
  const wanted = new Map([...places].map(([key, { writes }]) => [key, writes]));
  return { parties: { id, home: placeOf(home), others }, wanted };
}
