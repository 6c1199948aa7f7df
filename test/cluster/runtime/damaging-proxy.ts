// Test support: a loopback proxy in front of a NATS server that changes payloads, including their headers.
// Protocol lines and sizes stay valid, so neither side can notice the damage by framing.

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import type { Random } from "../../../src/base/kernel/random.js";

export interface Passing {
  readonly isToServer: boolean;
  readonly subject: string;
  /** The headers and the body, which may be changed in place. */
  readonly payload: Buffer;
  readonly body: Buffer;
}

export class DamagingProxy {
  tamper: (message: Passing) => void = () => undefined;
  private readonly sockets = new Set<Socket>();
  private readonly server = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ host: "127.0.0.1", port: this.serverPort, noDelay: true });
    this.relay(client, upstream, true);
    this.relay(upstream, client, false);
  });

  constructor(private readonly serverPort: number) {}

  async listen(): Promise<string> {
    await once(this.server.listen(0, "127.0.0.1"), "listening");
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  /** Damages the next `count` matching messages. The result says whether that has happened. */
  damageNext(matches: (message: Passing) => boolean, damage: (message: Passing) => void, count = 1): () => boolean {
    let left = count;
    this.tamper = (message) => {
      if (left === 0 || !matches(message)) return;
      left--;
      damage(message);
    };
    return () => left === 0;
  }

  async close(): Promise<void> {
    for (const socket of this.sockets) socket.destroy();
    await once(this.server.close(), "close");
  }

  private relay(from: Socket, to: Socket, isToServer: boolean): void {
    let pending = Buffer.alloc(0);
    this.sockets.add(from);
    from.on("error", () => undefined).on("close", () => to.end());
    from.on("data", (chunk: Buffer) => {
      pending = Buffer.concat([pending, chunk]);
      const complete = this.tamperWithAll(pending, isToServer);
      to.write(pending.subarray(0, complete));
      pending = pending.subarray(complete);
    });
  }

  /** Returns the length of the complete lines and messages. */
  private tamperWithAll(bytes: Buffer, isToServer: boolean): number {
    for (let at = 0; ;) {
      const start = bytes.indexOf("\n", at) + 1;
      if (start === 0) return at;
      const [verb = "", subject = "", ...rest] = bytes.toString("latin1", at, start - 2).split(" ");
      if (!/^H?(PUB|MSG)$/.test(verb)) {
        at = start;
        continue;
      }
      const end = start + Number(rest.at(-1));
      if (end + 2 > bytes.length) return at;
      const payload = bytes.subarray(start, end);
      const body = payload.subarray(verb.startsWith("H") ? Number(rest.at(-2)) : 0);
      if (payload.length > 0) this.tamper({ isToServer, subject, payload, body });
      at = end + 2;
    }
  }
}

export function flipBit(bytes: Buffer, at: number, bit = 0): void {
  bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << bit), at);
}

/** Returns a function that damages a share of the messages, by a flip or with bytes of an earlier one, and says so. */
export function randomDamage(random: Random, share: number): (message: Passing) => boolean {
  const lastOfSize = new Map<number, Buffer>();
  let previous = Buffer.alloc(1);
  return ({ payload }) => {
    const original = Buffer.from(payload);
    const twin = lastOfSize.get(payload.length);
    if (random.next() < share) {
      const [kind, at] = [random.below(4), random.below(payload.length)];
      if (kind === 0) previous.copy(payload, at, random.below(previous.length));
      else if (kind === 1 && twin !== undefined) twin.copy(payload);
      else if (kind === 2 && twin !== undefined) twin.copy(payload, at, at);
      else flipBit(payload, at, random.below(8));
    }
    lastOfSize.set(payload.length, original);
    previous = original;
    return !original.equals(payload);
  };
}
