// Finds the sequence after which a log continues a given LSN. The sequence that a reader remembers is only a hint,
// because a log that was truncated or rolled back reuses sequences. The search gallops forwards and then bisects.

import { streamSeqOf } from "../../base/names/log-segments.js";

const gallopFactor = 4;

export class SequenceSearch {
  /** The next read asks for the first record after this sequence. */
  afterSeq: number;
  /** The last sequence known to precede the wanted record; -1 if there is none yet. */
  private low = -1;
  private high = Number.POSITIVE_INFINITY;
  private stride = 0;

  /** Begins by reading the record at `hint` itself. */
  constructor(hint: number) {
    this.afterSeq = streamSeqOf(hint) === 0 ? hint : hint - 1;
  }

  /**
   * Whether the read skips no record that could be the wanted one. Otherwise it may find a delayed append, which has the
   * right LSN and predecessor, but lost against an earlier record.
   */
  get isAdjacent(): boolean {
    return this.afterSeq === Math.max(0, this.low);
  }

  /** The reader has consumed the record at `seq`, and wants the next one. */
  continueAfter(seq: number): void {
    this.afterSeq = seq;
    this.low = seq;
    this.high = Number.POSITIVE_INFINITY;
    this.stride = 0;
  }

  /** The read found an earlier record than the wanted one. */
  tooEarly(seq: number): void {
    this.low = seq;
    this.narrow();
    this.stride = this.stride * gallopFactor + 1;
  }

  /** The read found no earlier record. Returns false if there is nowhere else to look. */
  tooLate(): boolean {
    if (this.isAdjacent) return false;
    this.high = this.afterSeq;
    this.narrow();
    return true;
  }

  private narrow(): void {
    const { low, high, stride } = this;
    this.afterSeq = low < 0 ? 0 : low + Math.max(0, Math.min(stride, Math.floor((high - low) / 2)));
  }
}
