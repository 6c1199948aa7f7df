// Sends a request to the cluster's routers, and repeats it while no router answers.
// - A write is repeated only if it has a request id, or certainly had no effect.
// - After an attempt without a reply, a write never fails with an error that claims it was not applied.

import { faultIn } from "../../actors/router/faults.js";
import { unansweredDelete } from "../../actors/router/queries/forwarded-steps.js";
import { timeoutOf } from "../../actors/router/query-subject.js";
import { limits } from "../../src/base/config/limits.js";
import type { AskOutcome } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import type { Ask, Fields } from "./call.js";
import { callTuning } from "./tuning.js";

export interface Transport {
  send(subject: string, body: Fields, timeoutMs: number, done: (outcome: AskOutcome) => void): void;
  /** Why no further attempt can succeed, if that is so. */
  obstacle(): Fault | undefined;
  /** Why nothing can be sent at present. It may pass, so it is reported only at the deadline. */
  rejection?(): Fault | undefined;
}

const noRouter = fault("UNAVAILABLE", "no router of the cluster answers; check that the cluster is running");
const noReply = fault("DEADLINE_EXCEEDED", "the cluster did not reply in time; try again, or increase deadlineMs");

export function retryingAsk({ send, obstacle, rejection }: Transport): Ask {
  return (subject, body, done) => {
    const waitMs = subject.endsWith(".watch") ? Number(body.waitMs ?? limits.watchDefaultWaitMs) || 0 : 0;
    const endMs = performance.now() + (timeoutOf(body) ?? limits.defaultDeadlineMs + waitMs);
    const isWrite = typeof body.requestId === "string";
    let isInDoubt = false;

    const giveUp = (why: Fault): void => done({ fault: isInDoubt ? unknownOutcome(why) : why });

    function attempt(fields: Fields): void {
      const why = obstacle();
      if (why !== undefined) return giveUp(why);
      send(subject, fields, Math.max(1, endMs - performance.now()) + callTuning.replyMarginMs, onOutcome);
    }

    function onOutcome(outcome: AskOutcome): void {
      if (outcome.kind === "answer") {
        const why = faultIn(outcome.body);
        if (why?.code === "UNAVAILABLE") return retry(why);
        return why !== undefined && isInDoubt && !isVerdict(why) ? giveUp(why) : done(outcome.body);
      }
      if (outcome.kind === "timeout" && subject.endsWith(".deleteRange")) return giveUp(unansweredDelete);
      isInDoubt ||= isWrite && outcome.kind === "timeout";
      retry(outcome.kind === "nobody" ? noRouter : noReply);
    }

    function retry(why: Fault): void {
      const leftMs = Math.floor(endMs - performance.now() - callTuning.noRouterRetryMs);
      if (leftMs < 1) return giveUp(obstacle() ?? rejection?.() ?? why);
      setTimeout(
        () => attempt({ ...body, deadlineMs: Math.min(leftMs, limits.deadlineMs) }),
        callTuning.noRouterRetryMs,
      );
    }

    queueMicrotask(() => attempt(body));
  };
}

/** Whether the fragment evaluated the write, which shows that no earlier attempt was applied. */
function isVerdict({ code }: Fault): boolean {
  return code === "CONFLICT" || code === "EXISTS" || code === "NOT_FOUND";
}

function unknownOutcome({ message }: Fault): Fault {
  return fault(
    "UNKNOWN_OUTCOME",
    `${message}: the write may or may not have been applied; send it again with the same requestId to find out`,
  );
}
