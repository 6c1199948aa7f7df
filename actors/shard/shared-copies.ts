// The part of a node's shared state that copies use.

export interface SharedCopyState {
  /** Rows that this process has read for copies, catch-ups and digests. */
  rowsRead: number;
}
