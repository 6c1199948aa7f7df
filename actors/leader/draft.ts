// A ledger record under construction, with a copy of the view to which its events are applied.
// The real view changes only once the record is stored.

import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { applyEvent } from "../../src/control/ledger/fold.js";
import { checkEvent } from "../../src/control/ledger/invariants.js";
import { copyView } from "../../src/control/ledger/snapshot.js";
import type { ClusterView } from "../../src/control/ledger/view.js";

export interface Draft {
  readonly view: ClusterView;
  readonly events: readonly LedgerEvent[];
  emit(event: LedgerEvent): void;
}

/** Copies `from` lazily at the first event, because most pending records stay empty. */
export function createDraft(from: ClusterView): Draft {
  const events: LedgerEvent[] = [];
  let view = from;
  return {
    get view() {
      return view;
    },
    events,
    emit(event) {
      if (events.length === 0) view = copyView(from);
      checkEvent(view, event);
      events.push(event);
      applyEvent(view, event);
    },
  };
}
