// Orders the transfers that would relieve a node, and keeps the planner from reversing its recent ones.

import type { Policy } from "../config/policy.js";
import { bytesOf, capacityOf, type LoadModel, placesOf, primaryOf, weightOn } from "./load-model.js";
import { moveOf, type Option } from "./options.js";

/** A destination counts as this much less utilized if the transfer adds no replica set. */
const knownSetDiscount = 0.05;
/** Capacity estimates of equal nodes can differ by nearly this factor. A node with half the CPU differs by more. */
const reversalRatio = 1.5;

export function utilization(model: LoadModel, node: number): number {
  const capacity = capacityOf(model, node);
  return capacity === 0 ? 0 : (model.now[node] ?? 0) / capacity;
}

/** Whether the new primary already leads a fragment on the same nodes, so that their log records can be batched. */
export function usesKnownSet(model: LoadModel, { next }: Option): boolean {
  const [primary = -1] = next;
  if (next.length === 1) return true;
  return (model.held[primary] ?? []).some(
    (other) =>
      primaryOf(model, other) === primary &&
      model.copies[other] === next.length &&
      placesOf(model, other).every((node) => next.includes(node)),
  );
}

/** Sorts by the utilization of the destination. Between similar ones, a known replica set decides. */
export function emptiestFirst(model: LoadModel, options: readonly Option[]): Option[] {
  return options
    .map((option) => {
      const discount = usesKnownSet(model, option) ? knownSetDiscount : 0;
      return { option, cost: (1 - discount) * utilization(model, option.to) };
    })
    .sort((a, b) => a.cost - b.cost || a.option.to - b.option.to)
    .map(({ option }) => option);
}

/** The first acceptable move, trying the fragments with the most load per byte first. */
export function findMove(
  { model, policy: { prices } }: { readonly model: LoadModel; readonly policy: Policy },
  fragments: readonly number[],
  from: number,
  destinations: readonly number[],
  accepts: (option: Option) => boolean,
): Option | undefined {
  // A smaller fragment would not move any faster.
  const minBytes = Math.max(1, (prices.copyBytesPerSecond * prices.copyAtLeastMs) / 1000);
  const loadPerByte = (fragment: number): number =>
    (model.input.loads.now(fragment) * weightOn(model, fragment, from)) / Math.max(minBytes, bytesOf(model, fragment));
  for (const fragment of [...fragments].sort((a, b) => loadPerByte(b) - loadPerByte(a))) {
    const moves = destinations.flatMap((to) => moveOf(model, fragment, from, to) ?? []);
    const move = emptiestFirst(model, moves).find(accepts);
    if (move !== undefined) return move;
  }
  return undefined;
}

/** Whether the transfer would send load back the way it came, for a difference that may be an error of measurement. */
export function isReversal(model: LoadModel, { from, to }: Option): boolean {
  const isOpposite = model.nodes[from]?.lastTransfer === "in" && model.nodes[to]?.lastTransfer === "out";
  return isOpposite && utilization(model, from) < reversalRatio * utilization(model, to);
}
