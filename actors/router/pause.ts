// Pauses new transactions on all nodes and reports whether all locks have been released, for a consistent snapshot.

import type { BodyOf } from "../../src/api/protocol/operations.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import type { NodeSurvey } from "./node-survey.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

export function requestPause(
  services: Services & { readonly survey: NodeSurvey },
  pending: PendingRequest,
  { token, forMs, tables }: BodyOf<"pauseTransactions">,
): Effects {
  const { tracker, locations, survey } = services;
  return survey.ask(pending, { kind: "pause", token, forMs }, (answers, silent) => {
    const paused = answers.flatMap(({ reply }) => ("paused" in reply ? reply.paused : []));
    const free = new Set(paused.flatMap(({ quiet }) => quiet));
    // No node reports a fragment whose primary is changing, so such a fragment counts as locked.
    const quiet = locations
      .views()
      .flatMap((view) => [...view.fragments.values()].filter(({ table }) => isSelected(view.tables.get(table)?.name)))
      .every(({ id }) => free.has(id));
    const isComplete = silent.length === 0 && locations.ready();
    return tracker.reply(pending, {
      quiet: quiet && isComplete,
      kept: isComplete && paused.every(({ kept }) => kept),
    });
  });

  function isSelected(table: string | undefined): boolean {
    return tables == null || (table !== undefined && tables.includes(table));
  }
}
