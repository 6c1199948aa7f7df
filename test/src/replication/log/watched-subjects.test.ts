import assert from "node:assert/strict";
import { subjects } from "../../../../src/base/names/subjects.js";
import { WatchedSubjects } from "../../../../src/replication/log/watched-subjects.js";

const shared = subjects.sharedLog(1, "n1", 7);
const foreign = subjects.sharedLog(1, "n2", 8);
const elsewhere = subjects.sharedLog(12, "n1", 7);
const own = subjects.log(1, 16, 0);
const added = subjects.log(1, 32, 1);

/** Subscribed to `shared` and `own`, with cached entries for three shared subjects. */
function watching(latest: string | undefined): { watched: WatchedSubjects; cached: () => string[] } {
  let cached: string[] = [];
  const watched = new WatchedSubjects((isKept) => {
    cached = cached.filter(isKept);
  });
  watched.setFilter(1, new Set([shared, own]));
  if (latest !== undefined) watched.delivered(latest);
  cached = [shared, foreign, elsewhere];
  return { watched, cached: () => cached };
}

describe("watched log subjects", () => {
  const cases: readonly [what: string, latest: string | undefined, filter: string[] | undefined, kept: string[]][] = [
    ["stay cached when a subject is added", own, [shared, own, added], [shared, elsewhere]],
    ["stay cached when a silent subject is removed", shared, [shared], [shared, elsewhere]],
    ["exclude what was cached before it was subscribed to", own, [shared, own, foreign], [shared, elsewhere]],
    ["exclude it also when the whole stream is subscribed to", own, undefined, [shared, elsewhere]],
    ["are dropped with the subject of the latest delivery", own, [shared], [elsewhere]],
    ["are dropped if nothing has been delivered", undefined, [shared, own, added], [elsewhere]],
    ["are dropped when the subscription ends", shared, [], [elsewhere]],
  ];
  for (const [what, latest, filter, kept] of cases)
    it(what, () => {
      const { watched, cached } = watching(latest);
      watched.setFilter(1, filter && new Set(filter));
      assert.deepEqual(cached(), kept);
    });

  it("are dropped by a late delivery on a removed subject", () => {
    const { watched, cached } = watching(shared);
    watched.setFilter(1, new Set([shared]));
    watched.delivered(own);
    assert.deepEqual(cached(), [elsewhere]);
  });
});
