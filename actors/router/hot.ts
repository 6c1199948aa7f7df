// Collects the most frequently requested keys from all nodes, for one table or all.

import type { HotKeys } from "../../src/api/protocol/peer.js";
import { linesThatFit } from "../../src/api/protocol/reply-page.js";
import type { Effects } from "../../src/base/kernel/effect.js";
import { partitionOfFragment } from "../../src/base/names/subjects.js";
import { keyOfPosition } from "../../src/data/table/key.js";
import { unknownTable } from "./errors.js";
import type { Locations } from "./locations.js";
import type { NodeSurvey } from "./node-survey.js";
import type { PendingRequest } from "./request-tracker.js";
import type { Services } from "./services.js";

const maxFragments = 200;

export function listHotKeys(
  { tracker, locations, survey }: Services & { readonly survey: NodeSurvey },
  pending: PendingRequest,
  name: string | undefined,
): Effects {
  const table = name === undefined ? undefined : locations.table(name);
  if (name !== undefined && table === undefined) return tracker.reject(pending, unknownTable(name));
  const which = table === undefined ? null : { partition: table.partition, id: table.def.id };
  return survey.ask(pending, { kind: "hot", table: which }, (answers, silent) => {
    const found = answers.flatMap(({ node, reply }) =>
      "hot" in reply ? reply.hot.map((hot) => ({ ...hot, primary: node })) : [],
    );
    const lines = found
      .sort((a, b) => b.perSecond - a.perSecond || a.fragment - b.fragment)
      .slice(0, maxFragments)
      .flatMap((hot) => lineOf(locations, hot) ?? []);
    return tracker.reply(pending, { fragments: linesThatFit(lines, (line) => line), silent });
  });
}

function lineOf(
  locations: Locations,
  { fragment, primary, perSecond, keys }: HotKeys & { readonly primary: string },
): object | undefined {
  const view = locations.views().find(({ partition }) => partition === partitionOfFragment(fragment));
  const table = view?.tables.get(view.fragments.get(fragment)?.table ?? -1);
  if (table === undefined) return undefined;
  const hotKeys = keys.flatMap(([position, share]) => {
    const key = keyOfPosition(table, position);
    if (!key.ok) return [];
    const [only] = key.value;
    return [{ key: key.value.length === 1 ? only : key.value, share, perSecond: share * perSecond }];
  });
  return { fragment, table: table.name, primary, perSecond, keys: hotKeys };
}
