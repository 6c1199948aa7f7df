// Defines a node's load sample for one interval (resource use and operation counts) and its compact msgpack encoding.
// - Decoding validates everything and never throws. An unknown format is a fault, which the reader counts and skips.
// - `node`, `incarnation`, `interval` and `part` identify a message, so duplicates can be ignored.
// - A node sends a sample even for an idle interval, to distinguish zero load from missing data.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import type { Bytes } from "../../base/kernel/bytes.js";
import { unpackerOf } from "../../base/kernel/decoder.js";
import { fail, ok, type Result } from "../../base/kernel/fault.js";
import { pack } from "../../base/kernel/msgpack.js";
import { type FragmentId, isName, type NodeId } from "../../base/names/subjects.js";
import { silentGauges } from "./gauges.js";
import { isGroup } from "./group.js";
import { countedKinds } from "./kinds.js";
import { readTally, type TableTally, tallyWire } from "./tally.js";

export interface OpLoad {
  /** Index into `loadKinds`, or `unservedKind`. */
  readonly kind: number;
  readonly count: number;
  readonly bytes: number;
  /** Time from arrival at the node to the reply, including queueing, summed over the operations. */
  readonly serviceMs: number;
}

export interface LoadCell {
  readonly fragment: FragmentId;
  readonly table: number;
  readonly group: string;
  readonly ops: readonly OpLoad[];
  /** Work of served and rejected operations (`work.ts`). Absent in samples of 0.1 and 0.2. */
  readonly work?: number;
}

/** Values are per interval, not cumulative. */
export interface NodeLoad {
  readonly threadCpuMs: number;
  readonly processCpuMs: number;
  readonly residentBytes: number;
  readonly heapBytes: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
  readonly loopDelayMs: number;
  readonly loopDelayMaxMs: number;
  /** Operations rejected on arrival because the node was overloaded. */
  readonly refused: number;
  /** Messages of earlier samples that could not be delivered. */
  readonly lostSamples: number;
}

/** The load of an idle node. */
export const noLoad: NodeLoad = { ...silentGauges.read(), refused: 0, lostSamples: 0 };

export interface Sample {
  readonly node: NodeId;
  readonly incarnation: string;
  /** Number of the interval: its wall clock time since 1970, divided by `intervalMs`. */
  readonly interval: number;
  readonly intervalMs: number;
  /** Measured duration on the monotonic clock: about `intervalMs`, or more if the node sampled late. */
  readonly spanMs: number;
  /** The index of this message within its sample. A large sample is sent as `parts` messages. */
  readonly part: number;
  readonly parts: number;
  readonly load: NodeLoad;
  readonly cells: readonly LoadCell[];
  /** Outcomes and latencies per table, sent only in a sample's first message. Absent in earlier versions. */
  readonly tallies?: readonly TableTally[];
}

const version = 1;
/** A cell is a list of tagged entries, and readers skip unknown tags. Tags below this one are operation kinds. */
const workTag = 64;

export function encodeSample(sample: Sample): unknown {
  const groups = [...new Set(sample.cells.map(({ group }) => group))];
  const indexes = new Map(groups.map((group, index) => [group, index]));
  const { load } = sample;
  return [
    version,
    sample.node,
    sample.incarnation,
    sample.interval,
    sample.intervalMs,
    round(sample.spanMs),
    sample.part,
    sample.parts,
    loadFields.map((name) => round(load[name])),
    groups,
    sample.cells.map(({ fragment, table, group, ops, work }) => [
      fragment,
      table,
      indexes.get(group) ?? 0,
      ...ops.flatMap(({ kind, count, bytes, serviceMs }) => [kind, count, bytes, Math.round(serviceMs * 1000)]),
      ...(work === undefined ? [] : [workTag, Math.round(work), 0, 0]),
    ]),
    (sample.tallies ?? []).map(tallyWire),
  ];
}

/** Serialises a sample for callers that write to the stream directly. */
export function packSample(sample: Sample): Bytes {
  return pack(encodeSample(sample));
}

export function decodeSample(bytes: Bytes): Result<Sample> {
  const checked = read(bytes);
  if (!checked.ok) return checked;
  const [, node, incarnation, interval, intervalMs, spanMs, part, parts, numbers, groups, given, tallied] =
    checked.value;
  if (part >= parts) return fail("UNDECODABLE", "invalid load sample: the part number exceeds the number of parts");
  const cells: LoadCell[] = [];
  for (const wire of given) {
    const cell = readCell(wire, groups);
    if (cell === undefined) return fail("UNDECODABLE", "invalid load sample: malformed cell");
    cells.push(cell);
  }
  const tallies = readTallies(tallied);
  if (tallies === undefined) return fail("UNDECODABLE", "invalid load sample: malformed table statistics");
  const load = { ...noLoad, ...Object.fromEntries(loadFields.map((name, at) => [name, numbers[at] ?? 0])) };
  return ok({ node, incarnation, interval, intervalMs, spanMs, part, parts, load, cells, tallies });
}

function readTallies(given: readonly unknown[] | undefined): readonly TableTally[] | undefined {
  const tallies: TableTally[] = [];
  for (const wire of given ?? []) {
    const tally = readTally(wire);
    if (tally === undefined) return undefined;
    tallies.push(tally);
  }
  return tallies;
}

const loadFields = [
  "threadCpuMs",
  "processCpuMs",
  "residentBytes",
  "heapBytes",
  "readBytes",
  "writtenBytes",
  "loopDelayMs",
  "loopDelayMaxMs",
  "refused",
  "lostSamples",
] as const satisfies readonly (keyof NodeLoad)[];

const count = z.int().min(0);
const amount = z.number().min(0).max(Number.MAX_SAFE_INTEGER);
const schema = z.tuple([
  z.literal(version),
  z.string().refine(isName),
  z.string().min(1).max(256),
  count,
  z.int().min(1).max(limits.sampleIntervalMs),
  amount,
  count,
  z.int().min(1).max(limits.sampleParts),
  z.array(amount).max(64),
  z.array(z.string().refine(isGroup)).max(limits.sampleCells),
  // Cells are numerous, so `readCell` validates them by hand.
  z.array(z.unknown()).max(limits.sampleCells),
  z.array(z.unknown()).max(limits.sampleTallies).optional(),
]);
const read = unpackerOf(schema, "a load sample");

function readCell(wire: unknown, groups: readonly string[]): LoadCell | undefined {
  if (!areCounts(wire) || wire.length % 4 !== 3) return undefined;
  const [fragment = 0, table = 0, index = -1] = wire;
  const group = groups[index];
  if (group === undefined) return undefined;
  const ops: OpLoad[] = [];
  let work: number | undefined;
  for (let at = 3; at < wire.length; at += 4) {
    const [kind = 0, count = 0, bytes = 0, micros = 0] = [wire[at], wire[at + 1], wire[at + 2], wire[at + 3]];
    if (kind === workTag) work = count;
    else if (kind < countedKinds) ops.push({ kind, count, bytes, serviceMs: micros / 1000 });
  }
  return work === undefined ? { fragment, table, group, ops } : { fragment, table, group, ops, work };
}

function areCounts(given: unknown): given is readonly number[] {
  return Array.isArray(given) && given.every((one) => Number.isSafeInteger(one) && one >= 0);
}

function round(value: number): number {
  return Math.round(value * 1000) / 1000;
}
