// Lists the hottest keys of this node's busiest primaries.

import type { HotKeys, PeerAnswer, PeerRequest } from "../../src/api/protocol/peer.js";
import type { Effects, ReplyTo } from "../../src/base/kernel/effect.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import type { NodeState } from "./state.js";
import { nodeTuning } from "./tuning.js";

const { maxFragments, maxKeys, minShare } = nodeTuning.hotKeys;

export function answerHot(
  state: NodeState,
  { table }: Extract<PeerRequest, { kind: "hot" }>,
  from: ReplyTo,
  nowMs: number,
): Effects {
  const hot: HotKeys[] = [];
  for (const [fragment, load] of state.services.load.keys) {
    const slot = state.shards.get(fragment);
    if (slot === undefined || slot.assignment.primary !== state.config.id) continue;
    if (table !== null && (slot.table.id !== table.id || partitionOfFragment(fragment) !== table.partition)) continue;
    const keys = load.heaviest(maxKeys).filter(({ share }) => share >= minShare);
    hot.push({ fragment, perSecond: load.perSecond(nowMs), keys: keys.map(({ key, share }) => [key, share]) });
  }
  hot.sort((a, b) => b.perSecond - a.perSecond || a.fragment - b.fragment);
  return [{ kind: "reply", to: from, body: { hot: hot.slice(0, maxFragments) } satisfies PeerAnswer }];
}
