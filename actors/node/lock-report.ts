// Lists the oldest row locks of this node's primaries.

import { maxReportedLocks, type PeerAnswer } from "../../src/api/protocol/peer.js";
import { linesThatFit } from "../../src/api/protocol/reply-page.js";
import type { Effects, ReplyTo } from "../../src/base/kernel/effect.js";
import type { NodeState } from "./state.js";

export function answerLocks({ shards }: NodeState, from: ReplyTo, nowMs: number): Effects {
  const held = [...shards.values()].flatMap(({ port }) => port?.lockedRows(nowMs) ?? []);
  held.sort((a, b) => b.heldMs - a.heldMs);
  return [
    {
      kind: "reply",
      to: from,
      body: { held: linesThatFit(held.slice(0, maxReportedLocks), (row) => row) } satisfies PeerAnswer,
    },
  ];
}
