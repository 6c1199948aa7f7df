// Delays the start of a shard whose stored request ids are not cached, as after a reboot.
// - Until they are loaded, the replica is reported as behind, takes no role and applies no record.
// - It then starts with its latest assignment, which makes it read the end of the log.

import { type Effect, type Effects, none } from "../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../src/base/kernel/fault.js";
import { windowRange } from "../../src/data/fragment/layout.js";
import { spanOf } from "../../src/data/fragment/store.js";
import { refuse } from "./core/answer.js";
import { forReplication, startLoad } from "./core/loading.js";
import type { ShardMessage } from "./core/messages.js";
import { loadWindow } from "./log/index.js";
import { holdBack, onAssign, type WithReplication } from "./replication/index.js";

export interface Starting extends WithReplication {
  /** Set until the shard has started. */
  postponed: Map<ShardMessage["kind"], ShardMessage> | undefined;
}

export function openWindow(state: Starting): void {
  const { replica, config } = state;
  const postponed = new Map<ShardMessage["kind"], ShardMessage>();
  const plan =
    replica.lsn === 0 && replica.place === undefined
      ? []
      : [[spanOf(windowRange(replica.fragment), Number.MAX_SAFE_INTEGER)]];
  const isCold = startLoad(state, plan, forReplication, (context) => {
    state.postponed = undefined;
    loadWindow(state);
    return [...postponed.values()].flatMap((message): Effect | Effects =>
      message.kind === "assign"
        ? onAssign(state, message.assignment, context)
        : { kind: "tell", to: config.self, message },
    );
  });
  if (!isCold) return loadWindow(state);
  state.postponed = postponed;
  holdBack(state);
}

/** Returns undefined if the message is to be handled as usual. */
export function whileStarting(state: Starting, message: ShardMessage): Effects | undefined {
  if (state.postponed === undefined) return undefined;
  switch (message.kind) {
    case "start":
    case "loaded":
      return undefined;
    case "record":
      return none;
    case "exec": {
      const { job, part, places, ops } = message;
      return ops.map((_op, at) => refuse(state, { job, part, index: places[at] ?? at }, isStarting(state)));
    }
    case "peer":
      if (message.request.kind === "position") return undefined;
      return [{ kind: "reply", to: message.from, body: { fault: isStarting(state) } }];
    default:
      // No timer or request is outstanding yet, and a repeated instruction replaces the earlier one.
      state.postponed.set(message.kind, message);
      return none;
  }
}

function isStarting({ config }: Starting): Fault {
  return fault("UNAVAILABLE", `${config.node} is still reading fragment ${config.fragment} from its disk; try again`);
}
