// Encodes the optional last element of a scan, and of its result, between routers and nodes. Both are maps.
// The decoders return undefined for malformed input.

import { limits } from "../../base/config/limits.js";
import { isFields } from "../../base/kernel/fields.js";
import type { Examined, ScanOp, ScanResult } from "../../data/query/exec.js";
import { decodePlace, encodePlace } from "../../data/query/order.js";
import { parsePath, pathText } from "../../data/query/path.js";
import type { Order, OrderField } from "../../data/query/query.js";

type Options = Pick<ScanOp, "order" | "maxEntries" | "isProbe" | "explain" | "isResumable" | "isPart">;
type Extras = Pick<ScanResult, "frontier" | "walked" | "examined">;

export function encodeScanOptions(options: Options): readonly unknown[] {
  const { order, maxEntries, isProbe, explain, isResumable, isPart } = options;
  const common = { ...(explain && { explain }), ...(isPart && { isPart }) };
  if (order === undefined) return explain || isPart ? [common] : [];
  return [
    {
      order: encodeOrder(order),
      ...(maxEntries !== undefined && { maxEntries }),
      ...(isProbe && { isProbe }),
      ...common,
      ...(isResumable && { isResumable }),
    },
  ];
}

export function decodeScanOptions(given: unknown): Options | undefined {
  if (given === undefined) return {};
  if (!isFields(given)) return undefined;
  const { order: givenOrder, maxEntries, isProbe, explain, isResumable, isPart, ...unknown } = given;
  const order = decodeOrder(givenOrder);
  if (Object.keys(unknown).length > 0 || (givenOrder !== undefined && order === undefined)) return undefined;
  if (maxEntries !== undefined && !isCount(maxEntries)) return undefined;
  return {
    ...(order && { order }),
    ...(maxEntries !== undefined && { maxEntries }),
    ...(isProbe === true && { isProbe }),
    ...(explain === true && { explain }),
    ...(isResumable === true && { isResumable }),
    ...(isPart === true && { isPart }),
  };
}

/** The last field and `after` are followed by the earlier fields, for which release 0.3 rejects the order. */
function encodeOrder({ fields, after }: Order): readonly unknown[] {
  const encoded = fields.map(({ path, caseInsensitive, isInverted }) => [pathText(path), caseInsensitive, isInverted]);
  const [path, caseInsensitive] = encoded.pop() ?? [];
  return [path, caseInsensitive, after === undefined ? null : encodePlace(after), ...encoded];
}

function decodeOrder(given: unknown): Order | undefined {
  if (!Array.isArray(given) || given.length < 3 || given.length > 2 + limits.orderByFields) return undefined;
  const [path, caseInsensitive, givenAfter, ...earlier]: readonly unknown[] = given;
  const fields = [...earlier, [path, caseInsensitive, false]].map(decodeOrderField);
  const after = decodePlace(givenAfter);
  if (after === undefined && givenAfter !== null) return undefined;
  return fields.every((field) => field !== undefined) ? { fields, after } : undefined;
}

function decodeOrderField(given: unknown): OrderField | undefined {
  const [field, caseInsensitive, isInverted]: readonly unknown[] = Array.isArray(given) ? given : [];
  const parsed = parsePath(typeof field === "string" ? field : "");
  if (!("path" in parsed) || typeof caseInsensitive !== "boolean" || typeof isInverted !== "boolean") return undefined;
  return { path: parsed.path, caseInsensitive, isInverted };
}

export function encodeScanExtras({ frontier, walked, examined }: Extras): readonly unknown[] {
  if ((frontier ?? walked ?? examined) === undefined) return [];
  return [
    {
      ...(frontier && { frontier: encodePlace(frontier) }),
      ...(walked && { walked: encodePlace(walked) }),
      ...(examined && { examined: [examined.rows, examined.entries, examined.indexes] }),
    },
  ];
}

/** Ignores what a newer node may have added. */
export function decodeScanExtras(given: unknown): Extras | undefined {
  if (!isFields(given)) return {};
  const frontier = decodePlace(given.frontier);
  const walked = decodePlace(given.walked);
  const examined = decodeExamined(given.examined);
  if (given.frontier !== undefined && frontier === undefined) return undefined;
  return { ...(frontier && { frontier }), ...(walked && { walked }), ...(examined && { examined }) };
}

function decodeExamined(given: unknown): Examined | undefined {
  const [rows, entries, indexes]: readonly unknown[] = Array.isArray(given) ? given : [];
  if (!isCount(rows) || !isCount(entries) || !Array.isArray(indexes)) return undefined;
  return { rows, entries, indexes: indexes.filter((name) => typeof name === "string") };
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}
