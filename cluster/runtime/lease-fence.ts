// Keeps control hosts of releases 0.1 and 0.2 from leading after the cluster version is raised. Such a host may have
// been unreachable during the raise. It claims any expired lease and skips undecodable ledger records, so only
// the server can stop it: a fenced lease stream replaces a record only if the append has the rollup header, which those
// releases never send. Without the lease, a host writes nothing, trims nothing and answers no heartbeat.

import { fieldsOf } from "../../src/base/kernel/fields.js";
import { streams } from "../../src/base/names/subjects.js";
import type { Answer, Inbox } from "./inbox.js";
import { apiAnswer, callApiLater, jsErrors } from "./jetstream.js";

/** The stream settings that enable the fence. */
export const leaseFence = { discard_new_per_subject: true, allow_rollup_hdrs: true } as const;

type Done = (answer: Answer) => void;
type Publish = (isRollup: boolean, done: Done) => void;

/** Publishes to the lease stream in the form that it accepts. An unfenced stream rejects the rollup header. */
export function createLeasePublisher(inbox: Inbox, timeoutMs: number): (publish: Publish, done: Done) => void {
  let isFenced = false;

  function attempt(publish: Publish, done: Done, retriesLeft: number): void {
    const isRollup = isFenced;
    publish(isRollup, (answer) => {
      const reply = apiAnswer(answer);
      if (reply.kind !== "error" || retriesLeft === 0) return done(answer);
      const { errCode, words } = reply.error;
      const isAtLimit = errCode === jsErrors.storeFailed && words.includes("maximum messages per subject");
      if (!isAtLimit && errCode !== jsErrors.rollupFailed) return done(answer);
      const retry = (): void => attempt(publish, done, retriesLeft - 1);
      isFenced = isAtLimit;
      if (isAtLimit && isRollup) void removeFence(inbox, timeoutMs).then(retry);
      else retry();
    });
  }
  return (publish, done) => attempt(publish, done, 2);
}

/** Before 2.14, nats-server applies the limit to rollups too, so the fence would leave the cluster without a leader. */
async function removeFence(inbox: Inbox, timeoutMs: number): Promise<void> {
  const info = await callApiLater(inbox, `STREAM.INFO.${streams.lease}`, undefined, timeoutMs);
  if (info.kind !== "ok") return;
  const config = { ...fieldsOf(info.body.config), discard_new_per_subject: false };
  await callApiLater(inbox, `STREAM.UPDATE.${streams.lease}`, config, timeoutMs);
}
