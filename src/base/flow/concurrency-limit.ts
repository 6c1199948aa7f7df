// An adaptive limit on the operations in flight to a node. As in delay-based congestion control (Wei et al., "FAST
// TCP", 2006), the limit is scaled once per round trip by the ratio of the target latency to the measured latency.

export interface LimitRange {
  readonly min: number;
  readonly initial: number;
  readonly max: number;
}

/** Keeps the target well below the timeout of an attempt. */
const maxBaseLatencyMs = 400;

export class ConcurrencyLimit {
  value: number;
  /** Mean latency in the last round. */
  latencyMs = 0;
  /** The part of the latency that a lower limit would not remove. */
  private baseLatencyMs = maxBaseLatencyMs;
  private round = newRound(Number.NEGATIVE_INFINITY);

  constructor(
    private readonly range: LimitRange,
    private readonly targetDelayMs: number,
  ) {
    this.value = range.initial;
  }

  /** Records the reply to a message of `count` operations, or its timeout. `inFlight` includes those operations. */
  record(count: number, inFlight: number, sentMs: number, nowMs: number): void {
    const { round } = this;
    round.count += count;
    round.totalMs += count * (nowMs - sentMs);
    round.minMs = Math.min(round.minMs, nowMs - sentMs);
    round.maxInFlight = Math.max(round.maxInFlight, inFlight);
    // Only a message sent after the last adjustment shows its effect. A few quick replies say nothing about the rest.
    if (sentMs < round.startMs || 2 * round.count < inFlight) return;
    this.adjust();
    this.round = newRound(nowMs);
  }

  private adjust(): void {
    const { count, totalMs, minMs, maxInFlight } = this.round;
    const { min, max } = this.range;
    this.latencyMs = totalMs / count;
    // Latency that persists at the lowest limit has another cause, such as a slow disk or network.
    this.baseLatencyMs = Math.min(minMs, this.value === min ? maxBaseLatencyMs : this.baseLatencyMs);
    const ratio = (this.baseLatencyMs + this.targetDelayMs) / Math.max(1, this.latencyMs);
    const isInformative = ratio < 1 ? maxInFlight > min : maxInFlight >= this.value;
    if (!isInformative) return;
    this.value = Math.max(min, Math.min(max, Math.round(this.value * Math.min(2, (1 + ratio) / 2))));
  }
}

interface Round {
  readonly startMs: number;
  count: number;
  totalMs: number;
  minMs: number;
  maxInFlight: number;
}

function newRound(startMs: number): Round {
  return { startMs, count: 0, totalMs: 0, minMs: Number.POSITIVE_INFINITY, maxInFlight: 0 };
}
