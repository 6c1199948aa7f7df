// Ends the wait for appends when their stream gets a new leader. JetStream does not answer an append that was in flight
// during the change, so the writer would otherwise stall until the timeout.
// - Such an append has an unknown outcome, exactly as after a timeout, and the writer resends it with the same fence.

import type { AppendOutcome } from "../../src/base/kernel/effect.js";
import { isLogStream } from "../../src/base/names/subjects.js";
import type { LogStreams } from "./log.js";
import type { Transport } from "./transport.js";

const prefix = "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.";
export const leaderElected = `${prefix}*`;

type Done = (outcome: AppendOutcome) => void;

/** Subscribes at the first append to a log stream, so only nodes need the permission. */
export function withLeaderChanges(streams: LogStreams, connection: Pick<Transport, "subscribe">): LogStreams {
  const waiting = new Map<string, Set<Done>>();

  function waitingFor(stream: string): Set<Done> {
    const known = waiting.get(stream);
    if (known !== undefined) return known;
    if (waiting.size === 0)
      connection.subscribe(leaderElected, ({ subject }) => interrupt(subject.slice(prefix.length)));
    const added = new Set<Done>();
    waiting.set(stream, added);
    return added;
  }
  function interrupt(stream: string): void {
    for (const settle of [...(waiting.get(stream) ?? [])]) settle({ kind: "unknown" });
  }

  return {
    ...streams,
    append(request, done) {
      if (!isLogStream(request.log.stream)) return streams.append(request, done);
      const appends = waitingFor(request.log.stream);
      const settle: Done = (outcome) => {
        if (appends.delete(settle)) done(outcome);
      };
      appends.add(settle);
      streams.append(request, settle);
    },
  };
}
