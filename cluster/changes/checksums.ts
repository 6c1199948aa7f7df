// Finds published changes that were damaged on their way to JetStream. Readers can see such a message before the
// publisher deletes it, so each one has a checksum. The publisher's replay then finds the change missing, and repeats it.

import type { MsgHdrs, StoredMsg } from "nats";
import { changeSubjects } from "../../src/api/protocol/change-subjects.js";
import { checksumHeader, checksumOf } from "../runtime/checksum.js";

/** A message that differs between reads was damaged only on its way back. */
const readsToProveDamage = 3;

/** The stream sends the publisher a copy of each stored message, just before its acknowledgement. */
export function copiesOf(table: string): { readonly src: string; readonly dest: string } {
  return { src: changeSubjects(table), dest: `foreshard.stored.${table}.>` };
}

/** `id` is the message id, if it is known. Releases before 0.4 sent only headers that NATS defines. */
export function isIntact(body: Uint8Array, parseHeaders: () => MsgHdrs | undefined, id?: string): boolean {
  try {
    const fields = parseHeaders();
    if (id !== undefined && fields?.get("Nats-Msg-Id") !== id) return false;
    if (fields?.get(checksumHeader) === checksumOf(body)) return true;
    return id === undefined && (fields?.keys() ?? []).every((name) => name.startsWith("Nats-"));
  } catch {
    return false;
  }
}

/** Returns an intact message or none. Otherwise it rejects, after removing a message that is stored damaged. */
export async function readIntact(
  read: () => Promise<StoredMsg | undefined>,
  remove: (seq: number) => Promise<unknown>,
  id?: string,
): Promise<StoredMsg | undefined> {
  let previous: StoredMsg | undefined;
  for (let reads = 1; ; reads++) {
    const message = await read();
    if (message === undefined || isIntact(message.data, () => message.header, id)) return message;
    if (previous !== undefined && (previous.seq !== message.seq || Buffer.compare(previous.data, message.data) !== 0))
      throw new Error("replies from NATS are damaged; check the network");
    previous = message;
    if (reads < readsToProveDamage) continue;
    await remove(message.seq);
    throw new Error(`message ${message.seq} was damaged on its way to NATS; publishing its change again`);
  }
}
