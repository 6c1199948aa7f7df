// A node's copy of the view of one control partition, from which a lost ledger is rebuilt.
// The store holds a header and numbered entries: the parts of a snapshot, followed by later ledger records.
// Releases up to 0.3 write only the first two elements of the header, which invalidates the entries.

import * as z from "zod";
import { type Bytes, joinBytes } from "../../base/kernel/bytes.js";
import { unpackerOf } from "../../base/kernel/decoder.js";
import type { StoreWrite } from "../../base/kernel/effect.js";
import { invariant } from "../../base/kernel/invariant.js";
import { pack } from "../../base/kernel/msgpack.js";
import type { Store } from "../../data/fragment/store.js";
import { fold } from "./fold.js";
import { decodeLedgerRecord } from "./record.js";
import { decodeSnapshot, encodeSnapshot } from "./snapshot.js";
import { marksOf, originOf, standingOf, type ViewMarks, viewMarksSchema } from "./standing.js";
import type { ClusterView } from "./view.js";

const keyspace = 0x04;
const partBytes = 256 * 1024;
/** A new snapshot is written after this many records. */
const maxRecords = 64;

const count = z.int().min(0);
const headerSchema = z.object({ marks: viewMarksSchema, parts: count, records: count, isClosed: z.boolean() });
type Header = Readonly<z.output<typeof headerSchema>>;
const decodeHeader = unpackerOf(z.tuple([z.number(), count, headerSchema.optional()]), "a stored ledger position");

export class StoredView {
  /** Null until it is read from the store. */
  private cached: Header | undefined | null = null;
  private isSavedByThisProcess = false;
  /** An earlier process crashed, and this one has not yet read what the store lost from the log. */
  private lacksWrites = false;

  constructor(
    private readonly store: Pick<Store, "get">,
    private readonly partition: number,
  ) {}

  /** Undefined for a new disk. */
  get marks(): ViewMarks | undefined {
    return this.header?.marks;
  }

  get hasCopy(): boolean {
    return (this.header?.parts ?? 0) > 0;
  }

  /** Whether the store has every write that a process of this node has applied. */
  get isComplete(): boolean {
    return this.isSavedByThisProcess ? !this.lacksWrites : this.header?.isClosed === true;
  }

  get awaitsReplay(): boolean {
    return this.lacksWrites;
  }

  /** Call once all replicas have reached the end of their logs. */
  replayed(): void {
    this.lacksWrites = false;
  }

  /** `record` is the one that led to this view, if it was not loaded from a snapshot. */
  save(view: ClusterView, record: Bytes | undefined): StoreWrite[] {
    const { header } = this;
    invariant(standingOf(header?.marks, view) === "member", "a stored view is replaced only by its successor");
    const step = this.isSavedByThisProcess ? view.seq - (header?.marks.point.seq ?? 0) : undefined;
    if (step === 0) return [];
    if (step === undefined) this.lacksWrites = header?.isClosed === false;
    this.isSavedByThisProcess = true;
    const next = { marks: marksOf(view), isClosed: false };
    if (step === 1 && record !== undefined && header !== undefined && header.records < maxRecords) {
      const { parts, records } = header;
      return [this.entry(parts + records, record), this.setHeader({ ...next, parts, records: records + 1 })];
    }
    const bytes = encodeSnapshot(view);
    const parts = Math.ceil(bytes.length / partBytes);
    const entries = Array.from({ length: Math.max(parts, this.entryCount) }, (_, at) =>
      this.entry(at, at < parts ? bytes.subarray(at * partBytes, (at + 1) * partBytes) : undefined),
    );
    return [...entries, this.setHeader({ ...next, parts, records: 0 })];
  }

  /** Records a clean stop. This must be the last commit of the process. */
  close(): StoreWrite[] {
    const { header } = this;
    if (header === undefined || !this.isSavedByThisProcess || this.lacksWrites) return [];
    return [this.setHeader({ ...header, isClosed: true })];
  }

  erase(): StoreWrite[] {
    this.isSavedByThisProcess = false;
    return [...Array.from({ length: this.entryCount }, (_, at) => this.entry(at)), this.setHeader(undefined)];
  }

  /** Undefined if the store has no readable copy. */
  load(): ClusterView | undefined {
    const { parts = 0, marks } = this.header ?? {};
    const entries = Array.from({ length: this.entryCount }, (_, at) => this.store.get(this.entry(at).key) ?? []).flat();
    const view = decodeSnapshot(joinBytes(...entries.slice(0, parts)));
    if (!view.ok) return undefined;
    for (const record of entries.slice(parts).map(decodeLedgerRecord))
      if (record.ok) fold(view.value, view.value.seq + 1, record.value);
    return view.value.seq === marks?.point.seq ? view.value : undefined;
  }

  private get entryCount(): number {
    return (this.header?.parts ?? 0) + (this.header?.records ?? 0);
  }

  private get header(): Header | undefined {
    if (this.cached === null) this.cached = headerOf(this.store.get(Uint8Array.of(keyspace, this.partition)));
    return this.cached;
  }

  private setHeader(header: Header | undefined): StoreWrite {
    this.cached = header;
    const value = header && pack([header.marks.point.createdMs, header.marks.point.seq, header]);
    return { key: Uint8Array.of(keyspace, this.partition), value };
  }

  private entry(index: number, value?: Bytes): StoreWrite {
    return { key: Uint8Array.of(keyspace, this.partition, index >> 8, index & 0xff), value };
  }
}

function headerOf(bytes: Bytes | undefined): Header | undefined {
  const decoded = bytes && decodeHeader(bytes);
  if (decoded?.ok !== true) return undefined;
  const [createdMs, seq, header] = decoded.value;
  const origin = originOf(createdMs);
  const marks = { point: { ...origin, seq }, layout: origin, use: origin };
  return header ?? { marks, parts: 0, records: 0, isClosed: false };
}
