// Sends a request to every live node and collects the replies until a timeout. Nodes that do not reply are reported.
// A request to a single node is relayed with its reply.

import { decodePeerAnswer, type PeerAnswer, type PeerRequest } from "../../src/api/protocol/peer.js";
import { type AskOutcome, type Effect, type Effects, none, type Ticket } from "../../src/base/kernel/effect.js";
import { fault } from "../../src/base/kernel/fault.js";
import { isFields } from "../../src/base/kernel/fields.js";
import { rejected } from "../../src/base/kernel/rejected.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { type NodeId, subjects } from "../../src/base/names/subjects.js";
import type { Locations } from "./locations.js";
import type { PendingRequest, RequestTracker } from "./request-tracker.js";

export interface NodeReply {
  readonly node: NodeId;
  readonly reply: PeerAnswer;
}

/** `silent` is the sorted list of nodes that did not reply or do not support the request. */
type Done = (answers: readonly NodeReply[], silent: readonly NodeId[]) => Effects;

export interface NodeSurvey {
  ask(pending: PendingRequest, body: PeerRequest, done: Done): Effects;
  relay(pending: PendingRequest, node: NodeId, body: PeerRequest): Effects;
  answered(ticket: Ticket, outcome: AskOutcome): Effects | undefined;
}

interface Survey {
  readonly pending: PendingRequest;
  readonly done: Done;
  left: number;
  readonly answers: NodeReply[];
  readonly silent: NodeId[];
}

export function createNodeSurvey(
  tracker: RequestTracker,
  locations: Locations,
  tickets: Tickets,
  askTimeoutMs: number,
): NodeSurvey {
  const asked = new Map<Ticket, { readonly survey: Survey; readonly node: NodeId }>();
  const relayed = new Map<Ticket, PendingRequest>();
  return {
    relay(pending, node, body) {
      const ticket = tickets.next();
      relayed.set(ticket, pending);
      return [{ kind: "ask", subject: subjects.peer(node), body, timeoutMs: pending.timeoutMs, ticket }];
    },
    ask(pending, body, done) {
      const up = locations.views().flatMap((view) => [...view.nodes.values()].filter(({ state }) => state === "up"));
      const nodes = [...new Set(up.map(({ id }) => id))];
      if (nodes.length === 0) return tracker.reject(pending, fault("UNAVAILABLE", "no node is up; try again"));
      const survey: Survey = { pending, done, left: nodes.length, answers: [], silent: [] };
      return nodes.map((node): Effect => {
        const ticket = tickets.next();
        asked.set(ticket, { survey, node });
        return { kind: "ask", subject: subjects.peer(node), body, timeoutMs: askTimeoutMs, ticket };
      });
    },
    answered(ticket, outcome) {
      const pending = relayed.get(ticket);
      relayed.delete(ticket);
      if (pending !== undefined)
        return outcome.kind === "answer" && isFields(outcome.body)
          ? tracker.reply(pending, outcome.body)
          : tracker.reject(pending, fault("UNAVAILABLE", "the node does not answer; try again"));
      const ask = asked.get(ticket);
      if (ask === undefined) return undefined;
      asked.delete(ticket);
      const { survey, node } = ask;
      const answer = outcome.kind === "answer" ? decodePeerAnswer(outcome.body) : undefined;
      if (answer?.ok === true && !("fault" in answer.value)) survey.answers.push({ node, reply: answer.value });
      else survey.silent.push(node);
      survey.left--;
      const logged = answer?.ok === false ? [rejected("peer answer", answer.fault.message)] : none;
      if (survey.left > 0 || survey.pending.finished) return logged;
      return [...logged, ...survey.done(survey.answers, survey.silent.sort())];
    },
  };
}
