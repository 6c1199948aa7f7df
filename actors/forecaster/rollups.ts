// Starts the writer of roll-ups periodically.
// - Every forecaster does so, because a peer may run a release without roll-ups. Random pauses keep them from doing the
//   same work.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects } from "../../src/base/kernel/effect.js";
import { horizonNames } from "../../src/prediction/forecast/horizons.js";
import { createRollupWriter } from "./rollup-writer.js";
import type { ForecasterState } from "./state.js";

export const rollupTimer = "rollups";
/** Mean time between two runs, in long-horizon slots. */
const everySlots = 3;
const writerPrefix = "forecaster/rollups/";

function slotMsOf({ horizons }: ForecasterState): number {
  return horizons[horizonNames.indexOf("long")]?.slotMs ?? 0;
}

export function armRollups(state: ForecasterState, { random }: Context): Effect {
  return { kind: "wake", name: rollupTimer, afterMs: (0.5 + random.next()) * everySlots * slotMsOf(state) };
}

/** The timer is armed again when the writer has ended. Each run has its own id, so it gets no result of another. */
export function startRollups(state: ForecasterState): Effects {
  const id = `${writerPrefix}${state.tickets.next()}`;
  return [
    { kind: "spawn", id, actor: createRollupWriter(id, "forecaster", slotMsOf(state)) },
    { kind: "tell", to: id, message: { kind: "start" } },
  ];
}

export function isRollupWriter(id: string): boolean {
  return id.startsWith(writerPrefix);
}
