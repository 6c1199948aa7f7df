// Encodes the NATS library's protocol lines into Node's buffer pool. The library gives each line an ArrayBuffer of its
// own, which costs more than the rest of a publication.

import type { NatsConnection } from "nats";

interface Protocol {
  sendCommand(command: string | Uint8Array, ...payloads: Uint8Array[]): void;
}

/** Uses a private method of the library. If that is missing, nothing changes and the result is false. */
export function usePooledCommands(nats: NatsConnection): boolean {
  const { protocol } = nats as { protocol?: Partial<Protocol> };
  const send = protocol?.sendCommand?.bind(protocol);
  if (protocol === undefined || send === undefined) return false;
  protocol.sendCommand = (command, ...payloads) =>
    send(typeof command === "string" ? Buffer.from(command) : command, ...payloads);
  return true;
}
