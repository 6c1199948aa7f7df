// Injected bugs in scans with `orderBy`.

import { type Fields, type Mutant, onEffects, onOps } from "./tools.js";

export const ordering: readonly Mutant[] = [
  {
    name: "cursorIgnoresKey",
    what: "an ordered scan resumes by value alone, so rows with equal values are lost or repeated",
    features: ["ordered"],
    tamper: onOps((op) => {
      const order = op.order as Fields | undefined;
      const after = order?.after && { ...order.after, position: new Uint8Array(0) };
      return after === undefined ? op : { ...op, order: { ...order, after } };
    }),
  },
  {
    name: "frontierDropped",
    what: "a fragment that stopped early in an index reports that it has no further rows",
    features: ["ordered"],
    tamper: onEffects("shard/", (effect) => {
      if (effect.kind !== "tell" || !("done" in effect.message) || !Array.isArray(effect.message.done)) return effect;
      return { ...effect, message: { ...effect.message, done: effect.message.done.map(withoutEarlyFrontier) } };
    }),
  },
];

function withoutEarlyFrontier(done: Fields): Fields {
  const result = done.result as Fields;
  return Array.isArray(result.rows) && result.rows.length === 0
    ? { ...done, result: { ...result, frontier: undefined } }
    : done;
}
