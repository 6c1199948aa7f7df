// What a replica knows of a bulk load besides `Replica.isLoading`.

import type { PeerRequest } from "../../../src/api/protocol/peer.js";
import type { ReplyTo, Ticket } from "../../../src/base/kernel/effect.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { WithCopies } from "../copies/index.js";
import type { WithFeed } from "../feed/index.js";

export const $bulk = Symbol("bulk");

export interface WithBulk extends WithCopies, WithFeed {
  readonly [$bulk]: Bulk;
}

export type LoadRequest = Extract<PeerRequest, { kind: "load" }>;
export type AttachRequest = Extract<PeerRequest, { kind: "attachUpload" }>;

export interface Bulk {
  /** The load that this primary coordinates. */
  run: LoadRun | undefined;
  attachment: Attachment | undefined;
  /** The files of the last load, for a client that has missed the reply. */
  loadedName: string | undefined;
}

export interface LoadRun {
  readonly request: LoadRequest;
  from: ReplyTo;
  /** The peers that have yet to confirm their files, with the ticket of the outstanding question or 0. */
  readonly waiting: Map<NodeId, Ticket>;
  readonly untilMs: number;
}

export interface Attachment {
  readonly request: AttachRequest;
  ticket: Ticket;
  stage: "finding" | "missing" | "committed" | "durable";
}

export function createBulk(): Bulk {
  return { run: undefined, attachment: undefined, loadedName: undefined };
}
