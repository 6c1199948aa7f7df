// TCP proxy that can delay or block traffic.
// - Bytes are never lost or reordered. A partition is an unbounded delay, as TCP retransmits until the network heals.
//   End of stream is delayed likewise; only `drop` closes a connection on its own.
// - Buffers are bounded: above `maxBufferedBytes`, the sender is paused.
// - Conditions apply by the name in the client's handshake. There is no delay until that name is known.

import { type AddressInfo, createServer, connect as dial, type Socket } from "node:net";

/** Delay from client to server (`outMs`) and back. Infinity blocks all traffic. */
export interface LinkConditions {
  readonly outMs: number;
  readonly backMs: number;
}

export const healthyLink: LinkConditions = { outMs: 0, backMs: 0 };

export interface ProxyOptions {
  readonly host: string;
  /** Default: any free port. */
  readonly port?: number;
  /** Returns the server's current port. Called for each connection. */
  target(): Promise<number>;
  /** Extracts the client's name from the data received so far, if present. */
  nameOf(handshake: string): string | undefined;
}

export interface LinkProxy {
  readonly port: number;
  /** Applies to existing and future connections. */
  setConditions(name: string, conditions: LinkConditions): void;
  /** Closes the connections with this name and returns their number. */
  drop(name: string): number;
  /** Names of the open links. */
  links(): readonly string[];
  close(): Promise<void>;
}

const maxBufferedBytes = 4 * 1024 * 1024;
const maxHandshakeChars = 8_192;

export async function openProxy(options: ProxyOptions): Promise<LinkProxy> {
  const allConditions = new Map<string, LinkConditions>();
  const links = new Set<Link>();
  const server = createServer({ allowHalfOpen: true }, (near) => {
    const link = new Link(
      near,
      options,
      (name) => allConditions.get(name) ?? healthyLink,
      () => links.delete(link),
    );
    links.add(link);
    void link.open();
  });
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host: options.host, port: options.port ?? 0, exclusive: true }, resolve);
  });
  const { port } = server.address() as AddressInfo;
  return {
    port,
    setConditions(name, conditions) {
      allConditions.set(name, conditions);
      for (const link of links) link.conditionsChanged();
    },
    drop(name) {
      const dropped = [...links].filter((link) => link.name === name);
      for (const link of dropped) link.drop();
      return dropped.length;
    },
    links: () => [...links].map(({ name }) => name),
    close() {
      const closed = new Promise<void>((resolve) => {
        server.close(() => resolve());
      });
      for (const link of links) link.drop();
      return closed;
    },
  };
}

class Link {
  /** Empty until the client identifies itself. */
  name = "";
  private said = "";
  private out: Direction | undefined;
  private back: Direction | undefined;
  private far: Socket | undefined;

  constructor(
    private readonly near: Socket,
    private readonly options: ProxyOptions,
    private readonly conditionsOf: (name: string) => LinkConditions,
    private readonly ended: () => void,
  ) {
    // Errors can be ignored, because a `close` event follows each of them.
    near.on("error", () => undefined);
    near.once("close", () => this.closed());
  }

  async open(): Promise<void> {
    const port = await this.options.target().catch(() => undefined);
    if (port === undefined || this.near.destroyed) return this.drop();
    const far = dial({ host: this.options.host, port, allowHalfOpen: true, noDelay: true });
    this.far = far;
    far.on("error", () => undefined);
    far.once("close", () => this.closed());
    this.near.setNoDelay(true);
    this.near.on("data", (bytes: Buffer) => this.hear(bytes));
    this.out = new Direction(this.near, far, () => this.conditionsOf(this.name).outMs);
    this.back = new Direction(far, this.near, () => this.conditionsOf(this.name).backMs);
  }

  conditionsChanged(): void {
    this.out?.pump();
    this.back?.pump();
  }

  drop(): void {
    this.near.destroy();
    this.far?.destroy();
    this.ended();
  }

  private hear(bytes: Buffer): void {
    if (this.name !== "" || this.said.length >= maxHandshakeChars) return;
    this.said += bytes.toString("latin1");
    this.name = this.options.nameOf(this.said) ?? "";
    if (this.name !== "") this.conditionsChanged();
  }

  private closed(): void {
    if (this.near.destroyed && (this.far === undefined || this.far.destroyed)) this.ended();
  }
}

/** A queued chunk. Undefined `bytes` mark the end of the stream. */
type Chunk = { readonly atMs: number; readonly bytes: Buffer | undefined };

class Direction {
  private parcels: Chunk[] = [];
  private held = 0;
  private timer: NodeJS.Timeout | undefined;
  private isFull = false;
  private hasEnded = false;

  constructor(
    private readonly from: Socket,
    private readonly to: Socket,
    private readonly delayMs: () => number,
  ) {
    from.on("data", (bytes: Buffer) => this.take(bytes));
    from.once("end", () => this.end());
    from.once("close", () => this.end());
    to.on("drain", () => {
      this.isFull = false;
      this.pump();
    });
    to.once("close", () => this.giveUp());
  }

  /** Forwards the chunks that are due and sets a timer for the next. */
  pump(): void {
    clearTimeout(this.timer);
    for (let next = this.parcels[0]; next !== undefined && !this.isFull; next = this.parcels[0]) {
      const waitMs = next.atMs + this.delayMs() - performance.now();
      if (waitMs > 0) {
        if (Number.isFinite(waitMs)) this.timer = setTimeout(() => this.pump(), waitMs);
        return;
      }
      this.parcels.shift();
      this.pass(next);
    }
  }

  private take(bytes: Buffer): void {
    this.held += bytes.length;
    if (this.held > maxBufferedBytes) this.from.pause();
    this.parcels.push({ atMs: performance.now(), bytes });
    this.pump();
  }

  private pass({ bytes }: Chunk): void {
    if (bytes === undefined) {
      this.to.end();
      return;
    }
    this.held -= bytes.length;
    if (this.held <= maxBufferedBytes) this.from.resume();
    if (!this.to.destroyed) this.isFull = !this.to.write(bytes);
  }

  private end(): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.parcels.push({ atMs: performance.now(), bytes: undefined });
    this.pump();
  }

  /** Discards the queue when the receiver closes. The sender sees the close after the reverse direction's delay. */
  private giveUp(): void {
    clearTimeout(this.timer);
    this.parcels = [];
    this.from.resume();
  }
}
