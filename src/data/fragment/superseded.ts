// Recognizes a replica whose last records were given up: the log lost them and was continued while the replica was away.
// Its higher LSN would otherwise make it seem the most complete replica, and replace the later writes.

/** The last epoch that has served, and the LSN of its first record. */
interface Activation {
  readonly activatedEpoch?: number | undefined;
  readonly activatedLsn: number;
}

/** `last` is the replica's last record. */
export function isSuperseded(
  last: { readonly epoch: number; readonly lsn: number },
  { activatedEpoch = 0, activatedLsn }: Activation,
): boolean {
  return last.epoch < activatedEpoch && last.lsn > activatedLsn;
}
