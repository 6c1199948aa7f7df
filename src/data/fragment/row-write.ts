// A store write of a row that refers to the document in its log record. The store copies the document from there, so
// the joined value is built only for readers that need it, such as index maintenance.

import type { Bytes } from "../../base/kernel/bytes.js";
import type { StoreWrite } from "../../base/kernel/effect.js";
import { rowValue } from "./layout.js";

export class RowWrite implements StoreWrite {
  private joined: Bytes | undefined;

  constructor(
    readonly key: Bytes,
    readonly version: number,
    readonly document: Bytes,
  ) {}

  get value(): Bytes {
    this.joined ??= rowValue(this.version, this.document);
    return this.joined;
  }
}
