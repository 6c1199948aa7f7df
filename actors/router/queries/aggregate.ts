// Merges the partial groups of all fragments in a range. The groups are returned only when all rows are in them.

import { ok } from "../../../src/base/kernel/fault.js";
import { createGroups, encodeGroups, finishGroups, mergeGroups } from "../../../src/data/query/aggregate.js";
import { brokenCursor, encodeStepCursor } from "../../../src/data/query/cursor.js";
import type { QueryHandler } from "../services.js";
import { type Accumulator, otherResult, Step } from "./steps.js";

export const startAggregate: QueryHandler<"aggregate"> = (services, pending, table, query, context) => {
  const request = { services, pending, table, query };
  const { filter, groupBy, aggregates, read, resumed } = query;
  const groups = createGroups(groupBy, aggregates);
  let rowsSeen = 0;
  if (resumed !== undefined) {
    const [earlier, count] = resumed.found;
    if (!(earlier instanceof Uint8Array) || !Number.isSafeInteger(count) || !mergeGroups(groups, earlier).ok)
      return services.tracker.reject(pending, brokenCursor);
    rowsSeen = Number(count);
  }
  const accumulator: Accumulator = {
    opFor: ({ from, to }) => ({
      ...{ op: "aggregate", from, to, filter, groupBy, aggregates, read },
      isResumable: true,
    }),
    add(result) {
      if (result.op !== "aggregate") return otherResult;
      rowsSeen += result.rowsSeen;
      const merged = mergeGroups(groups, result.groups);
      return merged.ok ? ok(result) : merged;
    },
    needs: () => true,
    interim(unread) {
      const found = [encodeGroups(groups), rowsSeen];
      return { rowsSeen, cursor: encodeStepCursor(query.fingerprint, { unread, found }, services.hash) };
    },
    finish() {
      const rows = finishGroups(groups);
      return rows.ok ? ok({ groups: rows.value, rowsSeen, ...(query.partial && { cursor: null }) }) : rows;
    },
  };
  return new Step(request, accumulator).start(context);
};
