// Injected bugs in unique indexes that span fragments.

import { subjects } from "../../../src/base/names/subjects.js";
import { type Fields, type Mutant, onEffects, onOps } from "./tools.js";

export const values: readonly Mutant[] = [
  {
    name: "valueTakenTwice",
    what: "a row claims a unique value that another row has",
    tamper: onOps((op) =>
      op.phase !== undefined && Array.isArray(op.steps) ? { ...op, steps: op.steps.map(unconditional) } : op,
    ),
  },
  {
    name: "oldRowsNotEntered",
    what: "a unique index is reported as ready without a backfill of existing rows",
    tamper: onEffects("shard/", (effect) => {
      if (effect.kind !== "ask" || effect.subject !== subjects.settle) return effect;
      const body = effect.body as Fields;
      return body.index === undefined ? effect : { ...effect, body: { ...body, rows: [] } };
    }),
  },
];

/** In these runs, only claims of unique values are conditional puts. */
function unconditional(step: Fields): Fields {
  return step.act === "put" ? { ...step, condition: undefined } : step;
}
