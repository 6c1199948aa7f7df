// Participant. Owns the state machine of one fragment's part in a transaction, row by row:
//
//   (nothing) ── prepare ──▶ held ── end ──▶ (nothing), remembered as committed or refused
//       │                      └─ end, at home ──▶ committed ── forget ──▶ (nothing), remembered
//       └── a prepare that cannot be, an ask, an end ──▶ remembered as refused: no prepare is taken any more
//
// - A transaction is committed from the moment at which all of its rows are held. There is no other record of it: whoever wants to know asks them all.
// - So a row that is held stays held until it is told the outcome, and a no is in the log before it is said: a prepare that comes twice must not be judged twice.
// - Home hears the outcome first, and remembers a commit until all others have heard it, however long that takes. What home does not know of was refused.
// - Endings are remembered as long as request ids are (`window.ts`), which is far longer than a prepare is sent for.

import { type Bytes, byteText, sameBytes } from "../kernel/bytes.js";
import { type Fault, fault } from "../kernel/fault.js";
import { areAlike, wantsExchanges } from "../query/claims.js";
import type { Once, Phase, Told, TransactionId } from "../query/phase.js";
import type { WriteStep } from "../query/query.js";
import type { Position } from "../table/table.js";
import { decodeEntry, type Entry, encodeEntry, entryPosition, holdIn, isEntry, partsOfEntry } from "./entry.js";
import type { ExchangeRule } from "./exchange-rule.js";
import { expiryOf } from "./expiry.js";
import { type Hold, inTheWay, mayWait } from "./holds.js";
import type { RowChange } from "./record.js";
import { carryOut, type RowTime, type Stored } from "./step.js";

/** What the fragment is, as the batch so far leaves it. */
export interface Ground {
  readonly time: RowTime;
  look(position: Position): Stored;
  holdsOn(position: Position): readonly Hold[];
  /** Rows anywhere in the fragment that are held to be written. */
  heldToWrite(): readonly Hold[];
  /** How the transaction ended here; undefined: it did not, as far as is remembered. */
  ending(id: TransactionId): Ending | undefined;
  /** Whether the request was carried out before; a fault: its id stood for another one. */
  wasDone(once: Once): boolean | Fault;
  /** No transaction may begin now. */
  readonly isPaused: boolean;
  /** Why these rows cannot be, because of others; undefined: the table has no such rule. */
  readonly rule:
    | ((changes: readonly RowChange[], rowAt: (position: Position) => Bytes | undefined) => Fault | undefined)
    | undefined;
  /** What changes of rows do to values that are unique over many fragments; undefined: the table has no such index. */
  readonly exchanges: ExchangeRule | undefined;
}

export type Ending = "committed" | "refused";

export interface Plan {
  readonly changes: readonly RowChange[];
  /** To be remembered. */
  readonly ending?: Ending;
  /** The request is carried out: to be remembered. */
  readonly once?: Once;
  readonly told: Told;
}

/** `wait`: for transactions that hold rows of it. */
export function takePart(phase: Phase, steps: readonly WriteStep[], ground: Ground): Plan | "wait" {
  switch (phase.kind) {
    case "prepare":
      return prepare(phase, steps, ground);
    case "ask":
      return ask(phase.id, steps, ground);
    case "end":
      return end(phase.id, phase.committed, steps, ground);
    case "forget":
      return forget(phase.id, steps, ground);
  }
}

type Prepare = Extract<Phase, { kind: "prepare" }>;

function prepare(phase: Prepare, steps: readonly WriteStep[], ground: Ground): Plan | "wait" {
  const { id } = phase;
  if (isKnown(phase, steps, ground)) return { changes: [], told: { state: "held" } };
  const ending = ground.ending(id);
  if (ending !== undefined) return { changes: [], told: { state: ending } };
  if (ground.isPaused) return refuse({ state: "busy" });
  const holders = holdersOf(id, steps, ground);
  if (holders.length > 0) return mayWait(id, holders) ? "wait" : refuse({ state: "busy" });
  const wasDone = phase.once === undefined ? false : ground.wasDone(phase.once);
  if (wasDone === true) return refuse({ state: "repeated" });
  if (wasDone !== false) return refuse({ state: "refused", why: wasDone });
  const drafts = draftRows(steps, ground);
  if ("code" in drafts) return refuse({ state: "refused", why: drafts });
  const wanting = exchangeFault(phase, drafts, ground);
  if (wanting !== undefined) return refuse({ state: "refused", why: wanting });
  const changes = [...drafts.values()].map(({ position, document }) => {
    const isHome = phase.others !== undefined && sameBytes(position, phase.home.position);
    const entry = { state: "held", home: phase.home, document, ...(isHome ? homeParts(phase) : {}) } as const;
    return { position: entryPosition(position, id), document: encodeEntry(entry) };
  });
  return { changes, told: { state: "held" } };
}

/** The transaction has to do for unique values exactly what its part here makes necessary. */
function exchangeFault(
  { exchanges: done = [] }: Prepare,
  drafts: ReadonlyMap<string, Draft>,
  ground: Ground,
): Fault | undefined {
  if (ground.exchanges === undefined && done.length === 0) return undefined;
  const rows = [...drafts.values()].flatMap(({ position, document }) =>
    document === undefined ? [] : [{ position, before: ground.look(position).document, after: document ?? undefined }],
  );
  const needed = ground.exchanges?.(rows) ?? { ok: true, value: [] };
  if (!needed.ok) return needed.fault;
  return areAlike(needed.value, done) ? undefined : wantsExchanges(needed.value);
}

/** Whether it holds rows here, or did and home remembers that. */
function isKnown({ id, home, others }: Prepare, steps: readonly WriteStep[], ground: Ground): boolean {
  if (steps.some(({ position }) => ground.holdsOn(position).some((hold) => hold.id === id))) return true;
  return others !== undefined && entryAt(ground, home.position, id) !== undefined;
}

function homeParts({ others = [], once }: Prepare): Pick<Extract<Entry, { state: "held" }>, "others" | "once"> {
  return once === undefined ? { others } : { others, once };
}

function refuse(told: Told): Plan {
  return { changes: [], ending: "refused", told };
}

function holdersOf(id: TransactionId, steps: readonly WriteStep[], ground: Ground): readonly Hold[] {
  const holders = steps.flatMap(({ act, position }) => inTheWay(ground.holdsOn(position), act !== "check", id));
  // Rows that are to be written may come to clash with any other: see `unique.ts`.
  return ground.rule === undefined ? holders : [...holders, ...inTheWay(ground.heldToWrite(), true, id)];
}

interface Draft {
  readonly position: Position;
  /** As in an entry. */
  readonly document: Bytes | null | undefined;
}

/** What the steps make of their rows, one after the other; or why that cannot be. */
function draftRows(steps: readonly WriteStep[], ground: Ground): ReadonlyMap<string, Draft> | Fault {
  const drafts = new Map<string, Draft>();
  const before = (position: Position): Stored => {
    const draft = drafts.get(byteText(position));
    if (draft?.document === undefined) return ground.look(position);
    // Its version is not known yet: a condition on it can only be on the row as it was.
    return { version: ground.look(position).version, document: draft.document ?? undefined };
  };
  for (const [index, step] of steps.entries()) {
    const made = carryOut(step, before(step.position), ground.time);
    if (!made.ok) return steps.length === 1 ? made.fault : inStep(made.fault, index);
    const name = byteText(step.position);
    const first = drafts.get(name);
    const position = first?.position ?? step.position;
    drafts.set(name, { position, document: step.act === "check" ? first?.document : (made.value ?? null) });
  }
  const rows = [...drafts.values()].flatMap(({ position, document }) =>
    document === undefined ? [] : [{ position, document: document ?? undefined }],
  );
  const broken = ground.rule?.(rows, (position) => before(position).document);
  return broken ?? drafts;
}

function inStep({ code, message, detail }: Fault, index: number): Fault {
  return fault(code, message, { ...detail, step: index });
}

function ask(id: TransactionId, steps: readonly WriteStep[], ground: Ground): Plan {
  const entries = steps.map(({ position }) => entryAt(ground, position, id));
  const committed = entries.find((entry) => entry?.state === "committed");
  if (committed !== undefined) return { changes: [], told: { state: "committed", others: committed.others ?? [] } };
  if (entries.every((entry) => entry !== undefined)) {
    const others = entries.flatMap((entry) => entry?.others ?? []);
    const isHome = entries.some((entry) => entry?.others !== undefined);
    return { changes: [], told: isHome ? { state: "held", others } : { state: "held" } };
  }
  const ending = ground.ending(id);
  return ending === undefined ? refuse({ state: "refused" }) : { changes: [], told: { state: ending } };
}

/** An outcome that is remembered here holds for all rows, whatever somebody who is late proposes. */
function end(id: TransactionId, proposed: boolean, steps: readonly WriteStep[], ground: Ground): Plan {
  const before = ground.ending(id);
  const isCommitted = before === undefined ? proposed : before === "committed";
  const outcomes: RowChange[] = [];
  const changes: RowChange[] = [];
  let done: Once | undefined;
  for (const { position } of steps) {
    const entry = entryAt(ground, position, id);
    if (entry?.state !== "held") continue;
    const { document, others = [], once, home } = entry;
    const at = entryPosition(position, id);
    if (isCommitted && document !== undefined) outcomes.push(outcomeOf(position, document, ground));
    if (isCommitted) done ??= once;
    const remembers = isCommitted && others.length > 0;
    const left = remembers ? encodeEntry({ state: "committed", home, others }) : undefined;
    changes.push({ position: at, document: left });
  }
  // Rows come first, one after the other: the request's answer counts their versions from the first.
  changes.unshift(...outcomes);
  const known = changes.length > 0 ? undefined : (committedAt(steps, id, ground) ?? before);
  const ending = known ?? (isCommitted ? "committed" : "refused");
  const told: Told = { state: ending };
  if (before !== undefined) return { changes, told };
  return done === undefined ? { changes, ending, told } : { changes, ending, once: done, told };
}

function committedAt(steps: readonly WriteStep[], id: TransactionId, ground: Ground): Ending | undefined {
  return steps.some(({ position }) => entryAt(ground, position, id)?.state === "committed") ? "committed" : undefined;
}

/** A row whose time was over before the outcome came is not made any more, unless values are kept for it elsewhere: they go when it goes. */
function outcomeOf(position: Position, document: Bytes | null, { time, exchanges }: Ground): RowChange {
  const isOver = document === null || (exchanges === undefined && expiryOf(document) <= time.timeMs);
  return { position, document: isOver ? undefined : document };
}

function forget(id: TransactionId, steps: readonly WriteStep[], ground: Ground): Plan {
  const changes = steps
    .filter(({ position }) => entryAt(ground, position, id)?.state === "committed")
    .map(({ position }) => ({ position: entryPosition(position, id), document: undefined }));
  return { changes, told: { state: "done" } };
}

const notHeld = { isHeld: false, writes: false };

/** Who holds the rows that a part just held or let go of. */
export function holdsAfter(
  { id }: Phase,
  changes: readonly RowChange[],
  holdsOn: (row: Position) => readonly Hold[],
): readonly (readonly [row: Position, holds: readonly Hold[]])[] {
  return changes.flatMap(({ position, document }) => {
    if (document !== undefined && !isEntry(document)) return [];
    const { row, id: owner } = partsOfEntry(position);
    if (owner !== id) return [];
    const others = holdsOn(row).filter((hold) => hold.id !== id);
    const { isHeld, writes } = document === undefined ? notHeld : holdIn(document);
    return [[row, isHeld ? [...others, { id, writes }] : others] as const];
  });
}

function entryAt(ground: Ground, position: Position, id: TransactionId): Entry | undefined {
  const { document } = ground.look(entryPosition(position, id));
  return document === undefined ? undefined : decodeEntry(document);
}
