// Identifies the rows that a scan returned, in the same way in a client and in a router.

import { byteText } from "../../base/kernel/bytes.js";
import { pack } from "../../base/kernel/msgpack.js";
import { hashOf } from "./request-digest.js";

export interface RowVersion {
  readonly key: unknown;
  readonly version: number;
}

/** Summarises a sequence of rows, so that a transaction can depend on more rows than fit into a request. */
export class RowsDigest {
  private count = 0;
  private sums: readonly number[] = [1, 2, 3, 4];

  add(rows: readonly RowVersion[]): this {
    for (const row of rows) {
      const text = stampOf(row);
      this.sums = this.sums.map((sum) => hashOf(text, sum));
    }
    this.count += rows.length;
    return this;
  }

  get text(): string {
    return `${this.count}:${this.sums.map((sum) => (sum >>> 0).toString(16).padStart(8, "0")).join("")}`;
  }
}

/** Identifies one version of one row. The key must be as a router returned it. */
export function stampOf({ key, version }: RowVersion): string {
  return byteText(pack([key, version]));
}
