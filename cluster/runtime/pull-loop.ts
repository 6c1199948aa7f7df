// Requests the records of a pull consumer, at the pace of `src/replication/log/pull-pace.ts`. One pull is outstanding at a time.

import { firstPull, nextPull, type Pull } from "../../src/replication/log/pull-pace.js";
import { nsPerMs } from "./jetstream.js";

export interface PullPorts {
  /** The server's status messages for this pull must be reported with the same `id`. */
  send(id: string, request: string): void;
  isExpedited(): boolean;
  /** True while the host cannot take more records. */
  isPressed(): boolean;
}

export const pullPrefix = "$JS.API.CONSUMER.MSG.NEXT.";
export const pressedPauseMs = 20;
/** It must exceed the largest message, which could otherwise never be delivered. */
const maxPullBytes = 2 * 1024 * 1024;
/** Ids are reused, because the server caches its routing decisions by subject. */
const ids = 4;

export class PullLoop {
  private pull: Pull = firstPull.pull;
  private number = 0;
  private phase: "pausing" | "pulling" | "stopped" = "pausing";
  private pause: NodeJS.Timeout | undefined;
  private records = 0;
  private bytes = 0;
  private pending = 0;
  private endedAtMs = performance.now();

  constructor(private readonly ports: PullPorts) {}

  get heartbeatMs(): number {
    return this.pull.heartbeatMs;
  }

  /** The server sends no heartbeats between pulls. */
  get isPausing(): boolean {
    return this.phase === "pausing";
  }

  /** Ends the current pause. This also starts the loop. */
  resume(): void {
    if (this.phase !== "pausing") return;
    clearTimeout(this.pause);
    if (this.ports.isPressed()) return this.resumeAfter(pressedPauseMs);
    this.phase = "pulling";
    this.number = (this.number + 1) % ids;
    this.ports.send(String(this.number), requestOf(this.pull));
  }

  /** `bytes` is the size as the server counts it. A pull that reaches a limit exactly may end without a status. */
  onRecord(bytes: number, pending: number): void {
    this.records++;
    this.bytes += bytes;
    this.pending = pending;
    if (this.records >= this.pull.maxRecords || this.bytes >= maxPullBytes) this.end();
  }

  /** The server has ended the pull with this id. */
  onEnd(id: string): void {
    if (id === String(this.number)) this.end();
  }

  stop(): void {
    this.phase = "stopped";
    clearTimeout(this.pause);
  }

  private end(): void {
    if (this.phase !== "pulling") return;
    const { records, bytes, pending } = this;
    const nowMs = performance.now();
    const next = nextPull({ records, bytes, pending, spanMs: nowMs - this.endedAtMs }, this.ports.isExpedited());
    this.records = this.bytes = this.pending = 0;
    this.endedAtMs = nowMs;
    this.pull = next.pull;
    this.phase = "pausing";
    if (next.pauseMs === 0) this.resume();
    else this.resumeAfter(next.pauseMs);
  }

  private resumeAfter(delayMs: number): void {
    this.pause = setTimeout(() => this.resume(), delayMs);
  }
}

function requestOf({ maxRecords, endsWhenDrained, timeoutMs, heartbeatMs }: Pull): string {
  return JSON.stringify({
    batch: maxRecords,
    max_bytes: maxPullBytes,
    no_wait: endsWhenDrained,
    expires: timeoutMs * nsPerMs,
    idle_heartbeat: heartbeatMs * nsPerMs,
  });
}
