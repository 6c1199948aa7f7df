// Moves a connection to another server of its NATS cluster when its own has gone silent, or has lost its routes to most
// of the others.
// - The connection is given up only once a better server has greeted, so a stall of all servers costs no connection.
// - Silence is counted in timer ticks, between which the socket is read. A stall of this process does not count.
// - A slow uplink looks like silence too, so each move doubles the time that the next server is given.

import type { Greeting } from "./greeting.js";

export interface WatchedConnection {
  /** The greeting of the current server with its latest list of servers; undefined while disconnected. */
  info(): Greeting | undefined;
  /** The configured and announced addresses, as `host:port`. */
  addresses(): readonly string[];
  /** Resolves with the greeting at this address, or undefined if there is none in time. */
  greeting(address: string): Promise<Greeting | undefined>;
  ping(): void;
  moveTo(address: string): void;
  /** Calls `tick` once, after a quarter of a second. */
  nextTick(tick: () => void): void;
}

const silentTicks = 4;
const backoffResetMs = 60_000;
/** The routes may be gone for good, as after servers were removed. */
const maxSearchesForMajority = 10;

export class ServerWatch {
  private isArmed = false;
  private isReplyAwaited = false;
  /** Ticks since the server last sent anything, while a reply is awaited. */
  private ticks = 0;
  private timeoutTicks = silentTicks;
  private movedAtMs = Number.NEGATIVE_INFINITY;
  private isSearching = false;
  /** The largest list of servers that was announced. The library forgets a server whose route is lost. */
  private members: readonly string[] = [];
  private searchesLeft = 0;

  constructor(private readonly connection: WatchedConnection) {}

  sent(): void {
    this.isReplyAwaited = true;
    this.arm();
  }

  received(): void {
    this.isReplyAwaited = false;
    this.ticks = 0;
  }

  /** Call after connecting, and when the server announces other servers. */
  announced(): void {
    const announced = this.connection.info()?.connect_urls ?? [];
    if (announced.length >= this.members.length) this.members = announced;
    this.searchesLeft = maxSearchesForMajority;
    this.arm();
  }

  private arm(): void {
    if (this.isArmed || this.connection.info()?.cluster === undefined) return;
    this.isArmed = true;
    this.connection.nextTick(() => this.tick());
  }

  private tick(): void {
    this.isArmed = false;
    const own = this.connection.info();
    if (own === undefined) return this.received();
    if (performance.now() - this.movedAtMs > backoffResetMs) this.timeoutTicks = silentTicks;
    // The first tick may follow the request at once.
    if (this.isReplyAwaited && ++this.ticks === 2) this.connection.ping();
    const seeksMajority = this.searchesLeft > 0 && this.isInMinority(own);
    if (!this.isSearching && (this.isSilent() || seeksMajority)) void this.search(own);
    if (this.isReplyAwaited || seeksMajority) this.arm();
  }

  private isSilent(): boolean {
    return this.ticks > this.timeoutTicks;
  }

  private isInMinority(server: Greeting): boolean {
    return 2 * Math.max(1, server.connect_urls?.length ?? 0) <= this.members.length;
  }

  private async search({ server_id: ownId, cluster }: Greeting): Promise<void> {
    this.isSearching = true;
    this.searchesLeft--;
    let isFound = false;
    // One address may lead to several servers, so the current one is tried too.
    const asked = [...new Set([...this.connection.addresses(), ...this.members])].map(async (address) => {
      const other = await this.connection.greeting(address);
      const own = this.connection.info();
      if (isFound || own?.server_id !== ownId || other === undefined) return;
      if (other.server_id === ownId || other.cluster !== cluster) return;
      isFound = this.isSilent() || (this.isInMinority(own) && !this.isInMinority(other));
      if (isFound) this.move(address);
    });
    await Promise.all(asked);
    this.isSearching = false;
  }

  private move(address: string): void {
    if (this.isSilent()) this.timeoutTicks *= 2;
    this.movedAtMs = performance.now();
    this.received();
    this.connection.moveTo(address);
  }
}
