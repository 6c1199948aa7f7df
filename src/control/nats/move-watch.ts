// Detects the loss of a server that takes part in the move of a stream.

import type { ServerLoad, StreamPlacement } from "./load.js";

/** A destination appears to be down until it first answers. */
const confirmMs = 3000;
/** A loss takes seconds to show and to confirm, so a move is watched for this long after its end. */
const lingerMs = 8000;

export class MoveWatch {
  private readonly involved: Set<string>;
  private readonly downSinceMs = new Map<string, number>();
  private targets: readonly string[] = [];
  private readonly lost = new Set<string>();

  /** `origin` lists the servers that held the stream before the move, if they are known. */
  constructor(
    private readonly origin: readonly string[],
    private activeAtMs: number,
  ) {
    this.involved = new Set(origin);
  }

  /** Returns the servers that have newly been found lost. */
  observe({ movingTo, copies }: StreamPlacement, servers: readonly ServerLoad[], nowMs: number): string[] {
    if (movingTo !== undefined) this.activeAtMs = nowMs;
    // A short move may begin and end between two observations.
    this.targets = movingTo ?? copies.map(({ server }) => server);
    for (const server of this.targets) this.involved.add(server);
    for (const server of this.involved) {
      if (servers.some(({ name, isUp }) => name === server && isUp)) this.downSinceMs.delete(server);
      else if (!this.downSinceMs.has(server)) this.downSinceMs.set(server, nowMs);
    }
    const found = [...this.downSinceMs].flatMap(([server, sinceMs]) =>
      nowMs - sinceMs >= confirmMs && !this.lost.has(server) ? [server] : [],
    );
    for (const server of found) this.lost.add(server);
    if (found.length > 0) this.activeAtMs = nowMs;
    return found;
  }

  /** Whether the stream still lists its old copy, which it can for a moment after JetStream has ended the move. */
  hasSurplus({ copies }: StreamPlacement): boolean {
    return this.origin.length > 0 && copies.length > this.origin.length;
  }

  lostDestination(): string | undefined {
    if (this.origin.length === 0) return undefined;
    return this.targets.find(
      (server) => !this.origin.includes(server) && this.lost.has(server) && this.downSinceMs.has(server),
    );
  }

  isOver(nowMs: number): boolean {
    const isConfirmed = [...this.downSinceMs.keys()].every((server) => this.lost.has(server));
    return isConfirmed && nowMs - this.activeAtMs >= lingerMs;
  }
}
