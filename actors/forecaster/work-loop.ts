// Runs the forecaster's work (reading samples, adopting series, learning) in short steps. A step takes well under ten
// milliseconds, and a timer between steps lets the host's other actors run.

import type { Context } from "../../src/base/kernel/context.js";
import type { Effect, Effects } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { adoptSeries } from "./adopt.js";
import { pump } from "./fits.js";
import { readSample } from "./ingest.js";
import { learn, nextObservation } from "./learn.js";
import { newsPerMessage, publish } from "./publish.js";
import type { ForecasterState } from "./state.js";
import { turnTuning } from "./tuning.js";

export const turnTimer = "turn";

export function armTurn(state: ForecasterState): Effects {
  if (state.turnArmed || (isIdle(state) && state.outgoing.length === 0)) return none;
  state.turnArmed = true;
  return [{ kind: "wake", name: turnTimer, afterMs: turnTuning.pauseMs }];
}

function isIdle({ sampleQueue, pendingWork }: ForecasterState): boolean {
  return (
    sampleQueue.isEmpty() &&
    pendingWork.adoptions.length + pendingWork.corrections.length + pendingWork.slots.length === 0
  );
}

/** Processes load samples first, so that forecasting never delays them. */
export function onTurn(state: ForecasterState, context: Context): Effects {
  state.turnArmed = false;
  const effects: Effect[] = [];
  if (!state.sampleQueue.isEmpty())
    for (const record of state.sampleQueue.due()) effects.push(...readSample(state, record, context));
  else if (state.pendingWork.adoptions.length > 0) {
    for (const adoption of state.pendingWork.adoptions.splice(0, turnTuning.adoptions))
      adoptSeries(state, adoption, context);
    effects.push(...pump(state, context));
  } else
    for (let taken = 0; taken < turnTuning.observations; taken++) {
      const observation = nextObservation(state);
      if (observation === undefined) break;
      learn(state, observation, context);
    }
  if (isIdle(state) || state.outgoing.length >= newsPerMessage) effects.push(...publish(state, context));
  return [...effects, ...armTurn(state)];
}
