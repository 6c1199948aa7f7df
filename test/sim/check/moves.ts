// Checks that a move removes only its source replica, and only after a verification that exists in the data log.

import type { Hash } from "../../../src/base/kernel/hash.js";
import { fragmentOfSubject, streams } from "../../../src/base/names/subjects.js";
import type { LedgerEvent } from "../../../src/control/ledger/event.js";
import { emptyView, fold, replicaOn } from "../../../src/control/ledger/fold.js";
import type { MoveView } from "../../../src/control/ledger/move.js";
import { decodeLedgerRecord } from "../../../src/control/ledger/record.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { decodeRecord } from "../../../src/data/fragment/record.js";
import type { CheckResult } from "../../../tools/lab/workload/verdict.js";
import type { Witness } from "./witness.js";

/** Record kinds by fragment and LSN. A rebase may reuse an LSN. */
type Kinds = ReadonlyMap<string, ReadonlySet<string>>;

export function checkMoves(witness: Witness, partitions: number, hash: Hash): CheckResult {
  const violations: string[] = [];
  const kinds = kindsOf(witness, hash);
  let judged = 0;
  for (let partition = 0; partition < partitions; partition++) {
    const view = emptyView(partition);
    for (const { seq, bytes } of witness.records.get(streams.ledger(partition)) ?? []) {
      const record = decodeLedgerRecord(bytes);
      if (!record.ok) continue;
      const { events } = record.value;
      const before = new Map([...view.moves].map(([id, move]) => [id, { ...move }]));
      const readyBefore = readyOf(view, events);
      if (!fold(view, seq, record.value)) continue;
      judged += events.filter(({ kind }) => kind === "moveAdvanced" || kind === "moveEnded").length;
      const faults = [
        ...removalFaults(before, events),
        ...proofFaults(before, events, kinds),
        ...sourceRemovalFaults(view, events),
        ...endFaults(view, events),
      ];
      // The same record may drop the table or merge the fragment, in which case no replica has to remain.
      for (const [fragment, ready] of readyBefore)
        if (ready > 0 && view.fragments.has(fragment) && readyCount(view, fragment) === 0)
          faults.push(`fragment ${fragment} has no ready replica left`);
      for (const what of faults) violations.push(`ledger ${partition} at ${seq}: ${what}`);
    }
  }
  return { checker: "moves preserve data", unit: "steps of moves", judged, needed: 0, violations };
}

function kindsOf(witness: Witness, hash: Hash): Kinds {
  const kinds = new Map<string, Set<string>>();
  for (const [stream, stored] of witness.records) {
    if (!stream.startsWith("FORESHARD_LOG_")) continue;
    for (const { bytes, subject } of stored) {
      const record = decodeRecord(bytes, hash);
      if (!record.ok || record.value.kind === "data") continue;
      const name = `${fragmentOfSubject(subject)} ${record.value.lsn}`;
      kinds.set(name, (kinds.get(name) ?? new Set()).add(record.value.kind));
    }
  }
  return kinds;
}

/** Only a step of a move may remove a replica that the move involves. */
function removalFaults(before: ReadonlyMap<number, MoveView>, events: readonly LedgerEvent[]): string[] {
  const faults: string[] = [];
  for (const [at, event] of events.entries()) {
    if (event.kind !== "replicasRemoved" || event.cause === "storeReplaced") continue;
    for (const { fragment, node } of event.replicas) {
      // A move that starts later in the same record chose among the remaining replicas.
      const move = moveOf(before, events.slice(0, at), fragment);
      const isOver = events.slice(0, at).some((other) => other.kind === "moveEnded" && other.move === move?.id);
      if (move === undefined || isOver || move.strategy === "leader-only") continue;
      const step = events.some((other) =>
        node === move.to
          ? other.kind === "moveEnded" && other.move === move.id && other.outcome !== "done"
          : other.kind === "moveAdvanced" && other.move === move.id && other.phase === "decommissioning",
      );
      if (!step) faults.push(`move ${move.id}, ${move.phase}: the replica on ${node} was removed (${event.cause})`);
    }
  }
  return faults;
}

type Named = Pick<MoveView, "id" | "strategy" | "to" | "phase">;

function moveOf(
  before: ReadonlyMap<number, MoveView>,
  events: readonly LedgerEvent[],
  fragment: number,
): Named | undefined {
  const running = [...before.values()].find((move) => move.fragment === fragment);
  if (running !== undefined) return running;
  for (const event of events)
    if (event.kind === "moveStarted" && event.move.fragment === fragment) return { ...event.move, phase: "copying" };
  return undefined;
}

/** A successful verification must name the LSN of a `verify` record. */
function proofFaults(before: ReadonlyMap<number, MoveView>, events: readonly LedgerEvent[], kinds: Kinds): string[] {
  const faults: string[] = [];
  for (const event of events) {
    if (event.kind !== "moveAdvanced") continue;
    const move = before.get(event.move);
    const proven = move?.phase === "verifying" || move?.phase === "verifyingAgain";
    if (move === undefined || !proven || event.phase === "rollingBack") continue;
    const lsn = /digests agree at LSN (\d+)/.exec(event.note)?.[1];
    if (lsn === undefined) {
      if (event.phase === "decommissioning") faults.push(`move ${move.id} removes its source without a verification`);
      continue;
    }
    if (kinds.get(`${move.fragment} ${lsn}`)?.has("verify") !== true)
      faults.push(`move ${move.id}: nothing was compared at LSN ${lsn} of fragment ${move.fragment}`);
  }
  return faults;
}

/** The destination must be complete when the source is removed. It may lose its disk later, like any node. */
function sourceRemovalFaults(view: ClusterView, events: readonly LedgerEvent[]): string[] {
  return events.flatMap((event) => {
    if (event.kind !== "moveAdvanced" || event.phase !== "decommissioning") return [];
    const move = view.moves.get(event.move);
    const fragment = view.fragments.get(move?.fragment ?? -1);
    if (move === undefined || fragment === undefined || replicaOn(fragment, move.to)?.state === "ready") return [];
    return [`move ${move.id} removes its source, but ${move.to} has no complete replica`];
  });
}

/** A finished move leaves no replica on its source. */
function endFaults(view: ClusterView, events: readonly LedgerEvent[]): string[] {
  return events.flatMap((event, at) => {
    if (event.kind !== "moveEnded" || event.outcome !== "done") return [];
    const move = view.pastMoves.find(({ id }) => id === event.move);
    const fragment = view.fragments.get(move?.fragment ?? -1);
    if (move === undefined || fragment === undefined) return [];
    const faults: string[] = [];
    // A later event in the same record, such as a repair or another move, may add a new replica there.
    const isNew = events.slice(at + 1).some((later) => adds(later, fragment.id, move.from));
    if (move.strategy !== "leader-only" && !isNew && replicaOn(fragment, move.from) !== undefined)
      faults.push(`move ${move.id} is done, but ${move.from} still has a replica`);
    if (move.strategy === "leader-only" && replicaOn(fragment, move.to)?.state !== "ready")
      faults.push(`move ${move.id} is done, but ${move.to} has no complete replica`);
    return faults;
  });
}

function adds(event: LedgerEvent, fragment: number, node: string): boolean {
  return event.kind === "replicasAdded" && event.replicas.some((one) => one.fragment === fragment && one.node === node);
}

function readyOf(view: ClusterView, events: readonly LedgerEvent[]): ReadonlyMap<number, number> {
  const touched = events.flatMap((event) =>
    event.kind === "replicasRemoved" && event.cause !== "storeReplaced" ? event.replicas.map((r) => r.fragment) : [],
  );
  return new Map(touched.map((fragment) => [fragment, readyCount(view, fragment)]));
}

function readyCount(view: ClusterView, fragment: number): number {
  return view.fragments.get(fragment)?.replicas.filter(({ state }) => state === "ready").length ?? 0;
}
