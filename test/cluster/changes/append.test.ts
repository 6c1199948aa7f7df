// Appends to a change stream while a second publisher takes one of the sequences.

import assert from "node:assert/strict";
import type { PublishOptions, StreamInfo } from "nats";
import { type ChangesAccount, openChangeStream } from "../../../cluster/changes/jetstream.js";

/** Appends messages named by row and version, and returns those that were stored. */
async function appendWithRival(ids: readonly string[], rivalSeq: number): Promise<string[]> {
  const stored: string[] = [];
  const inboxes = new Map<string | undefined, (answer: object) => void>();
  const connection = {
    subscribe(inbox: string, onAnswer: (answer: object) => void) {
      inboxes.set(inbox, onAnswer);
      return { unsubscribe: () => inboxes.delete(inbox) };
    },
    nats: {
      publish(_subject: string, body: string, { headers, reply }: PublishOptions): void {
        if (stored.length + 1 === rivalSeq) stored.push("rival");
        const fits = headers?.get("Nats-Expected-Last-Sequence") === String(stored.length);
        if (fits) stored.push(body);
        const ack = fits ? {} : { error: { description: "wrong last sequence" } };
        queueMicrotask(() => inboxes.get(reply)?.({ data: JSON.stringify(ack), json: () => ack }));
      },
    },
  };
  const stream = openChangeStream({ connection } as unknown as ChangesAccount, { config: {} } as StreamInfo);
  const messages = ids.map((id) => ({ subject: id.charAt(0), id, body: id }));
  const appended = stream.append(messages, 0);
  await (rivalSeq > ids.length ? appended : assert.rejects(appended, /wrong last sequence/));
  return stored;
}

describe("an append to a change stream", () => {
  const ids = ["a1", "b1", "b2", "c1", "a2", "b3", "a3", "c2"];

  it("stores all messages in order", async () => {
    assert.deepEqual(await appendWithRival(ids, ids.length + 1), ids);
  });

  it("stores no version of a row after a rejected one, which the replay would then skip", async () => {
    for (let rivalSeq = 1; rivalSeq <= ids.length; rivalSeq++) {
      const stored = await appendWithRival(ids, rivalSeq);
      for (const row of "abc") {
        const isOfRow = (id: string): boolean => id.startsWith(row);
        const versions = stored.filter(isOfRow);
        assert.deepEqual(versions, ids.filter(isOfRow).slice(0, versions.length), String(stored));
      }
    }
  });
});
