// Chooses the next leader transfer or stream move among the NATS servers.
// - A stream is led by its home, the server on its writer's machine, if that spreads the streams evenly. Its writes
//   then save a hop, and the loss of another machine causes no election for them.
// - Every other step lowers the sum of the squared server loads, so a constant load is balanced in finitely many steps.
// - Only log streams are touched: a pause of the lease or ledger stream could cost a control leader its lease.

import { isLogStream } from "../../base/names/subjects.js";
import { holds, type LoadedStream, type ServerLoad, sumOf, workOf } from "./load.js";

export interface LeaderTransfer {
  readonly kind: "transfer";
  readonly stream: string;
  readonly from: string;
  readonly to: string;
}

/** JetStream chooses the server that takes the copy. */
export interface StreamMove {
  readonly kind: "move";
  readonly stream: string;
  readonly from: string;
}

/** Streams with less work are balanced by number. */
const minBusyWork = 5;
/** A transfer must leave the new leader below the old one's present load by this share of the mean load. */
const marginShare = 0.15;
/** A stream with a smaller share of the mean load is not worth a transfer. */
const minStreamShare = 0.01;

/** By stream. */
export type Homes = ReadonlyMap<string, string>;

/** The homes that hold a copy of their stream, or none if some servers would lead too many. */
export function usableHomes(streams: readonly LoadedStream[], servers: readonly ServerLoad[], homes: Homes): Homes {
  const usable = streams.flatMap((stream) => {
    const home = homes.get(stream.name);
    return home !== undefined && holds(stream, home) ? [[stream.name, home] as const] : [];
  });
  const counts = servers.map(({ name }) => usable.filter(([, home]) => home === name).length);
  return new Map(Math.max(...counts) - Math.min(...counts) <= 1 ? usable : []);
}

export function nextTransferHome(streams: readonly LoadedStream[], homes: Homes): LeaderTransfer | undefined {
  for (const { name, leader, copies } of streams) {
    const home = copies.find(({ server }) => server === homes.get(name));
    if (home?.isUp && home.isCurrent && home.server !== leader)
      return { kind: "transfer", stream: name, from: leader, to: home.server };
  }
  return undefined;
}

/** Busy streams are balanced by work. Idle ones are then balanced by number, so that later load is spread. */
export function nextTransfer(
  streams: readonly LoadedStream[],
  servers: readonly ServerLoad[],
  isAllowed: (stream: string) => boolean,
): LeaderTransfer | undefined {
  const busy = streams.filter((stream) => workOf(stream) >= minBusyWork);
  const idle = streams.filter((stream) => workOf(stream) < minBusyWork);
  const mean = sumOf(busy, workOf) / servers.filter(({ isUp }) => isUp).length;
  const isWorthwhile = (stream: LoadedStream): boolean =>
    isAllowed(stream.name) && workOf(stream) >= minStreamShare * mean;
  const count = (): number => 1;
  return (
    bestTransfer(busy, workOf, marginShare * mean, isWorthwhile) ??
    bestTransfer(idle, count, 0, ({ name }) => isAllowed(name))
  );
}

function bestTransfer(
  streams: readonly LoadedStream[],
  weightOf: (stream: LoadedStream) => number,
  margin: number,
  isAllowed: (stream: LoadedStream) => boolean,
): LeaderTransfer | undefined {
  const loads = new Map<string, number>();
  for (const stream of streams) loads.set(stream.leader, (loads.get(stream.leader) ?? 0) + weightOf(stream));
  let best: { readonly gain: number; readonly transfer: LeaderTransfer } | undefined;
  for (const stream of streams.filter((one) => isLogStream(one.name) && isAllowed(one))) {
    const { name, leader: from, copies } = stream;
    for (const { server: to } of copies.filter(({ isUp, isCurrent }) => isUp && isCurrent)) {
      const slack = (loads.get(from) ?? 0) - (loads.get(to) ?? 0) - weightOf(stream);
      const gain = slack * weightOf(stream);
      if (slack > margin && gain > (best?.gain ?? 0))
        best = { gain, transfer: { kind: "transfer", stream: name, from, to } };
    }
  }
  return best?.transfer;
}

/**
 * Evens out the number of copies per server, so that changes of load move no data. Of the streams that could leave the
 * fullest server, it takes the one that best evens out the work of storing appends.
 */
export function nextMove(streams: readonly LoadedStream[], servers: readonly ServerLoad[]): StreamMove | undefined {
  const storing = ({ name }: ServerLoad): number =>
    sumOf(streams, (stream) => (holds(stream, name) ? workOf(stream) : 0));
  const fullestFirst = [...servers].sort((a, b) => b.copies - a.copies || storing(b) - storing(a));
  const emptiest = fullestFirst.at(-1);
  if (emptiest === undefined) return undefined;
  for (const source of fullestFirst.filter(({ copies }) => copies >= emptiest.copies + 2)) {
    const idealWork = (storing(source) - storing(emptiest)) / (source.copies - emptiest.copies);
    const distance = (stream: LoadedStream): number => Math.abs(workOf(stream) - idealWork);
    const [chosen] = streams
      .filter((stream) => isLogStream(stream.name) && holds(stream, source.name) && !holds(stream, emptiest.name))
      .sort((a, b) => distance(a) - distance(b) || Number(a.leader === source.name) - Number(b.leader === source.name));
    if (chosen !== undefined) return { kind: "move", stream: chosen.name, from: source.name };
  }
  return undefined;
}

/** Every successful move lowers this. */
export function spreadOf(servers: readonly ServerLoad[]): number {
  return sumOf(servers, ({ copies }) => copies * copies);
}
