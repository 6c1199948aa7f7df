// Empties the log streams that no fragment uses any more, such as those of a dropped table.
// - A view may lack a fragment that is already writing, for example if its leader was deposed. A stream is therefore
//   trimmed only if it was unchanged between two polls, and the ledger read after that has no record beyond the view.
// - The last message is kept: before 2.14.4, a purge of all messages could also remove a concurrent append.

import type { Effects, StreamState, Ticket, WorldMessage } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { type FragmentId, streams } from "../../src/base/names/subjects.js";
import type { ClusterView } from "../../src/control/ledger/view.js";

export interface UnusedStreams {
  /** Takes the result of polling a log stream. */
  observe(group: number, stream: StreamState, view: ClusterView): Effects;
  on(message: WorldMessage, view: ClusterView): Effects | undefined;
}

export function createUnusedStreams(tickets: Tickets): UnusedStreams {
  const previous = new Map<number, StreamState>();
  let asked: { readonly ticket: Ticket; readonly group: number; readonly lastSeq: number } | undefined;
  return {
    observe(group, stream, view) {
      const before = previous.get(group);
      previous.delete(group);
      if (stream.messages <= 1 || isUsed(view, group)) return none;
      previous.set(group, stream);
      if (before?.lastSeq !== stream.lastSeq || before.created !== stream.created) return none;
      asked = { ticket: tickets.next(), group, lastSeq: stream.lastSeq };
      return [{ kind: "readStream", stream: streams.ledger(view.partition), ticket: asked.ticket }];
    },
    on(message, view) {
      if (message.kind !== "streamRead" || message.ticket !== asked?.ticket) return undefined;
      const { group, lastSeq } = asked;
      asked = undefined;
      const isCurrent = message.outcome.kind === "state" && message.outcome.state.lastSeq === view.seq;
      if (!isCurrent || isUsed(view, group)) return none;
      return [{ kind: "trimStream", stream: streams.log(group), belowSeq: lastSeq }];
    },
  };
}

/** Whether the stream may hold records of an existing table. Watches also read the logs of moved and merged fragments. */
function isUsed(view: ClusterView, group: number): boolean {
  const uses = (fragment: FragmentId, current: number): boolean => {
    const history = view.logHistories.get(fragment);
    return current === group || history?.next === group || history?.earlier.includes(group) === true;
  };
  for (const fragment of view.fragments.values()) if (uses(fragment.id, fragment.group)) return true;
  return view.taken.some((taken) => uses(taken.right, taken.group) && hasHeir(view, taken.left));
}

/** Whether the fragment exists, or was merged into one that does. */
function hasHeir(view: ClusterView, fragment: FragmentId): boolean {
  const merge = view.taken.find(({ right }) => right === fragment);
  return merge === undefined ? view.fragments.has(fragment) : hasHeir(view, merge.left);
}
