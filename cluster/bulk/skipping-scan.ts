// Lets a scan of a whole table skip some ranges of positions, by advancing its cursor.

import type { Result } from "../../src/base/kernel/fault.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { coalesce, rangeAround } from "../../src/data/fragment/range.js";
import { decodeScanCursor, encodeScanCursor } from "../../src/data/query/cursor.js";
import { decodeScanBody } from "../../src/data/query/range-check.js";
import { decodeRowKey, positionOf } from "../../src/data/table/key.js";
import type { Position, PositionRange, TableDef } from "../../src/data/table/table.js";
import { FaultError, type Page, type Table } from "../client/index.js";

export class SkippingScan {
  private readonly skipped: readonly PositionRange[];
  private readonly fingerprint: Uint8Array;

  constructor(
    private readonly table: Pick<TableDef, "id" | "name" | "partitioning" | "key">,
    skipped: readonly PositionRange[],
    private readonly hash: Hash,
  ) {
    this.skipped = coalesce(skipped);
    this.fingerprint = valueIn(decodeScanBody({}, { table: { ...table, replicas: 0 }, hash })).fingerprint;
  }

  /** Null if everything is skipped. */
  get firstCursor(): string | null {
    return this.cursorFrom(new Uint8Array());
  }

  over(table: Pick<Table<object>, "page">): Pick<Table<object>, "page"> {
    return {
      page: async (options) => {
        const cursor = options?.cursor ?? this.firstCursor;
        return cursor === null ? { rows: [], cursor } : this.filter(await table.page({ ...options, cursor }));
      },
    };
  }

  filter({ rows, cursor }: Page<object>): Page<object> {
    const { table, skipped, fingerprint, hash } = this;
    const isKept = ({ key }: Page<object>["rows"][number]): boolean =>
      rangeAround(skipped, valueIn(positionOf(table, valueIn(decodeRowKey(table, key)), hash))) === undefined;
    return {
      rows: rows.filter(isKept),
      cursor: cursor && this.cursorFrom(valueIn(decodeScanCursor(fingerprint, cursor, hash))),
    };
  }

  private cursorFrom(position: Position): string | null {
    const { to: next } = rangeAround(this.skipped, position) ?? { to: position };
    return next === undefined ? null : encodeScanCursor(this.fingerprint, next, this.hash);
  }
}

function valueIn<T>(result: Result<T>): T {
  if (!result.ok) throw new FaultError(result.fault);
  return result.value;
}
