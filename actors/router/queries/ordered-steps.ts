// Finds a page in the order of a field when that takes several requests (`steps.ts`). The cursor carries the best rows
// so far, and the pages until the end of the search are empty.
// Invariant: of the rows that have been examined, `top` holds all up to `end`.

import { limits } from "../../../src/base/config/limits.js";
import { type Bytes, copyBytes, emptyBytes } from "../../../src/base/kernel/bytes.js";
import type { Context } from "../../../src/base/kernel/context.js";
import type { Effects } from "../../../src/base/kernel/effect.js";
import { ok, type Result } from "../../../src/base/kernel/fault.js";
import { unpack } from "../../../src/base/kernel/msgpack.js";
import { expiryOf, withoutExpiry } from "../../../src/data/fragment/expiry.js";
import { brokenCursor, encodeOrderCursor, encodeStepCursor } from "../../../src/data/query/cursor.js";
import { type OrderedRow, type ScanOp, scanRowBytes } from "../../../src/data/query/exec.js";
import { comparePlaces, decodePlace, encodePlace } from "../../../src/data/query/order.js";
import type { Order, Place, Unread } from "../../../src/data/query/query.js";
import { TopRows } from "../../../src/data/query/top-rows.js";
import { cleanValue, isFields } from "../../../src/data/query/value.js";
import { keyOfPosition } from "../../../src/data/table/key.js";
import type { Result as NodeResult } from "../call.js";
import { rowOf } from "../rows.js";
import { countsRows, maxReplyBytes, noRoom } from "./page.js";
import { type Accumulator, otherResult, type ScanRequest, Step } from "./steps.js";
import { stepTuning } from "./tuning.js";

export function searchInSteps(request: ScanRequest, order: Order, context: Context): Effects {
  const { services, pending, query } = request;
  const search = new Search(request, order);
  if (!services.tracker.reserveBytes(pending, maxReplyBytes)) return services.tracker.reject(pending, noRoom);
  if (query.resumed && !search.restore(query.resumed.found)) return services.tracker.reject(pending, brokenCursor);
  return new Step(request, search).start(context);
}

class Search implements Accumulator {
  private readonly top: TopRows;
  /** Where the page ends at the latest. Undefined while no row has been left out. */
  private end: Place | undefined;
  private rowsExamined = 0;

  constructor(
    private readonly request: ScanRequest,
    private readonly order: Order,
  ) {
    const { limit, reverse: descending } = request.query;
    this.top = new TopRows({ limit, maxBytes: maxReplyBytes, descending, after: order.after });
  }

  /** Reads what `interim` has put into a cursor. Returns false if it is malformed. */
  restore([end, ...rows]: readonly unknown[]): boolean {
    this.end = decodePlace(end);
    return rows.every((given) => {
      const [at, version, document]: readonly unknown[] = Array.isArray(given) ? given : [];
      const place = decodePlace(at);
      if (place === undefined || !keyOfPosition(this.request.table.def, place.position).ok) return false;
      if (!Number.isSafeInteger(version) || !isStoredDocument(document)) return false;
      this.offer({ ...place, version: Number(version), document });
      return true;
    });
  }

  opFor({ from, to, after }: Unread): ScanOp {
    const { reverse, limit, filter, fields, read } = this.request.query;
    const isLater = after && (this.order.after === undefined || this.isBefore(this.order.after, after));
    return {
      ...{ op: "scan", from, to, reverse, limit, filter, fields, read, maxBytes: maxReplyBytes, isResumable: true },
      order: isLater ? { ...this.order, after } : this.order,
      ...(countsRows(this.request) && { explain: true }),
    };
  }

  add(result: NodeResult): ReturnType<Accumulator["add"]> {
    if (result.op !== "scan") return otherResult;
    for (const row of result.rows) this.offer({ ...row, sortKey: row.sortKey ?? emptyBytes });
    this.endAt(result.frontier);
    this.rowsExamined += result.examined?.rows ?? 0;
    return ok(result);
  }

  needs({ after }: Unread): boolean {
    return after === undefined || this.end === undefined || this.isBefore(after, this.end);
  }

  interim(unread: readonly Unread[]): object {
    const { request, rowsExamined } = this;
    const rows = this.top.upTo(this.end);
    let bytes = 0;
    const kept = rows.filter((row, at) => {
      bytes += scanRowBytes(row);
      return at === 0 || bytes <= stepTuning.carriedRowBytes;
    });
    const end = kept.length < rows.length ? kept.at(-1) : this.end;
    const found = [end ? encodePlace(end) : null, ...kept.map((row) => [encodePlace(row), row.version, row.document])];
    const cursor = encodeStepCursor(
      request.query.fingerprint,
      { unread, found },
      request.services.hash,
      this.order.after,
    );
    return { rows: [], cursor, ...(countsRows(request) && { rowsExamined }) };
  }

  finish(): Result<object> {
    const { services, table, query } = this.request;
    return ok({
      rows: this.top.upTo(this.end).map((row) => rowOf(table.def, row.position, row, undefined)),
      cursor: this.end === undefined ? null : encodeOrderCursor(query.fingerprint, this.end, services.hash),
    });
  }

  /** Rows are copied, so that each does not retain the whole reply that it came in. */
  private offer(row: OrderedRow): void {
    if (!this.top.admits(row)) return;
    const { sortKey, position, version, document } = row;
    this.top.add({
      sortKey: copyBytes(sortKey),
      position: copyBytes(position),
      version,
      document: copyBytes(document),
    });
    this.endAt(this.top.bound);
  }

  private endAt(place: Place | undefined): void {
    if (place !== undefined && (this.end === undefined || this.isBefore(place, this.end))) this.end = place;
  }

  private isBefore(a: Place, b: Place): boolean {
    return comparePlaces(a, b, this.request.query.reverse) < 0;
  }
}

function isStoredDocument(given: unknown): given is Bytes {
  if (!(given instanceof Uint8Array)) return false;
  const stored = unpack(given);
  if (!stored.ok || !isFields(stored.value)) return false;
  const expiryMs = expiryOf(given);
  if (expiryMs !== Number.POSITIVE_INFINITY && !(Math.abs(expiryMs) <= limits.latestExpiryMs)) return false;
  const document = unpack(withoutExpiry(given));
  return document.ok && isFields(document.value) && cleanValue(document.value).ok;
}
