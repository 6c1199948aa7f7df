// A ledger record under construction, with a copy of the view to which its events are applied.
// The real view changes only once the record is stored.

import { storedForm } from "../../src/control/ledger/conversion.js";
import type { LedgerEvent } from "../../src/control/ledger/event.js";
import { applyEvent } from "../../src/control/ledger/fold.js";
import { checkEvent } from "../../src/control/ledger/invariants.js";
import { copyView } from "../../src/control/ledger/snapshot.js";
import type { ClusterView } from "../../src/control/ledger/view.js";

export interface Draft {
  readonly view: ClusterView;
  /** The pending events, in the format of the current cluster version. */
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
      for (const stored of storedForm(view, event)) {
        events.push(stored);
        applyEvent(view, stored);
      }
    },
  };
}
