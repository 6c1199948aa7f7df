// Maintains a client's views. They are fetched from a router, and refreshed when a node reports a newer one.
// - One fetch runs at a time, and fetches are at least `pauseMs` apart.
// - A view is replaced only by a complete, newer one, unless the router finds that the cluster no longer continues it.

import { decodeLocations, isSameView, type LocationPage, viewOfPages } from "../../src/api/protocol/location-codec.js";
import type { AskOutcome, Effects, Ticket } from "../../src/base/kernel/effect.js";
import { none } from "../../src/base/kernel/effect.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { ClusterView } from "../../src/control/ledger/view.js";
import { faultIn } from "./faults.js";
import { pointIn, type ViewSource } from "./locations.js";

const pauseMs = 15;
const retryMs = 200;
const askTimeoutMs = 1000;
const timer = "router/views";

export function createEdgeViews(tickets: Tickets): ViewSource {
  const views = new Map<number, ClusterView>();
  const wanted = new Set<number>([0]);
  /** Refreshes started and completed, by partition. */
  const begun = new Map<number, number>();
  const ended = new Map<number, number>();
  let partitions = 0;
  let asked: { readonly ticket: Ticket; readonly partition: number; readonly pages: LocationPage[] } | undefined;
  /** The view being fetched belongs to another history than the one held. */
  let replaces = false;
  let armed = false;
  let refusal: string | undefined;

  function ask(partition: number, pages: LocationPage[]): Effects {
    const ticket = tickets.next();
    asked = { ticket, partition, pages };
    if (pages.length === 0) begun.set(partition, (begun.get(partition) ?? 0) + 1);
    const skip = pages.at(-1)?.next ?? 0;
    // Only the first page is conditional on the view having changed.
    const seq = skip === 0 ? (views.get(partition)?.seq ?? 0) : 0;
    const held = skip === 0 ? pointIn(views.get(partition)) : undefined;
    return [
      {
        kind: "ask",
        subject: subjects.cluster("view"),
        body: { partition, seq, skip, ...(held && { held }) },
        timeoutMs: askTimeoutMs,
        ticket,
      },
    ];
  }

  function wake(afterMs: number): Effects {
    if (armed || wanted.size === 0) return none;
    armed = true;
    return [{ kind: "wake", name: timer, afterMs }];
  }

  function onAnswer(
    partition: number,
    pages: LocationPage[],
    outcome: AskOutcome,
  ): { effects: Effects; changed: boolean } {
    asked = undefined;
    if (outcome.kind !== "answer") return { effects: again(partition), changed: false };
    const body = outcome.body;
    const why = faultIn(body);
    refusal = why?.detail?.ledgerLost === true ? why.message : undefined;
    if (typeof body !== "object" || body === null)
      return { effects: [rejected("locations", "not a map"), ...again(partition)], changed: false };
    if ("unchanged" in body) {
      ended.set(partition, begun.get(partition) ?? 0);
      // Wakes the requests that were waiting for this refresh.
      return { effects: wake(pauseMs), changed: true };
    }
    const page = "view" in body ? decodeLocations(body.view) : undefined;
    if (page === undefined) return { effects: again(partition), changed: false };
    if (!page.ok) return { effects: [rejected("locations", page.fault.message), ...again(partition)], changed: false };
    const first = pages[0];
    if (first === undefined) replaces = "replaces" in body;
    // The view changed between two pages, so the fetch restarts.
    if (first !== undefined && !isSameView(first, page.value)) return { effects: ask(partition, []), changed: false };
    const all = [...pages, page.value];
    if (page.value.next > 0) return { effects: ask(partition, all), changed: false };
    return { effects: wake(pauseMs), changed: take(partition, all) };
  }

  function take(partition: number, pages: readonly LocationPage[]): boolean {
    const view = viewOfPages(pages);
    ended.set(partition, begun.get(partition) ?? 0);
    const held = views.get(partition);
    if (held !== undefined && held.seq >= view.seq && !replaces) return false;
    // Another cluster may divide its tables differently.
    if (view.partitions !== partitions) {
      views.clear();
      for (const other of wanted) if (other >= view.partitions) wanted.delete(other);
    }
    if (view.partitions !== partitions || replaces)
      for (let other = 0; other < view.partitions; other++) if (other !== partition) wanted.add(other);
    views.set(partition, view);
    partitions = view.partitions;
    return true;
  }

  function again(partition: number): Effects {
    // Partition 0 reveals whether the cluster was replaced by one with fewer partitions.
    wanted.add(0).add(partition);
    return wake(retryMs);
  }

  function next(): Effects {
    const [partition] = wanted;
    if (partition === undefined || asked !== undefined) return none;
    wanted.delete(partition);
    return ask(partition, []);
  }

  return {
    start: next,
    refusal: () => refusal,
    on(message) {
      if (message.kind === "woke" && message.name === timer) {
        armed = false;
        return { effects: next(), changed: false };
      }
      if (message.kind !== "answered" || message.ticket !== asked?.ticket) return undefined;
      const { effects, changed } = onAnswer(asked.partition, asked.pages, message.outcome);
      return { effects: asked === undefined ? [...effects, ...wake(pauseMs)] : effects, changed };
    },
    hint(partition, seq) {
      const held = views.get(partition);
      if (seq > 0 && held !== undefined && held.seq >= seq) return none;
      // A node rejected an operation, but the view is already being refreshed.
      if (seq === 0 && asked?.partition === partition) return none;
      wanted.add(partition);
      return asked === undefined && !armed ? next() : none;
    },
    view: (partition) => views.get(partition),
    refreshes: (partition) => ({ begun: begun.get(partition) ?? 0, ended: ended.get(partition) ?? 0 }),
    partitions: () => partitions,
  };
}
