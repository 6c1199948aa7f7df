// Sends a supervisor's incidents to the leader, in order, and repeats each one until it is recorded.

import { setTimeout as sleep } from "node:timers/promises";
import type { LeaderRequest } from "../../src/api/protocol/admin.js";
import { decodeAdminAnswer } from "../../src/api/protocol/admin-codec.js";
import { pack, unpack } from "../../src/base/kernel/msgpack.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { Inbox } from "./inbox.js";

type Report = Extract<LeaderRequest, { kind: "streamMoveInterrupted" | "parkedFolderDeleted" }>;

const timeoutMs = 1000;
const minPauseMs = 100;
const maxPauseMs = 30_000;
const maxQueued = 64;

/** Resolves to false if no leader has recorded the incident. */
export function reportOnce(inbox: Pick<Inbox, "ask">, report: Report): Promise<boolean> {
  return new Promise((resolve) => {
    inbox.ask(subjects.admin(0), pack(report), { timeoutMs }, (answer) => {
      const body = answer.kind === "message" ? unpack(answer.msg.data) : undefined;
      const decoded = body?.ok === true ? decodeAdminAnswer(body.value) : undefined;
      resolve(decoded?.ok === true && "done" in decoded.value);
    });
  });
}

export class IncidentReporter {
  private readonly closing = new AbortController();
  private queued = 0;
  private last: Promise<void> = Promise.resolve();

  constructor(private readonly inbox: Pick<Inbox, "ask">) {}

  report(report: Report): void {
    if (this.queued >= maxQueued) return;
    this.queued++;
    this.last = this.last.then(() => this.deliver(report));
  }

  /** Incidents that are not recorded yet are dropped. */
  close(): void {
    this.closing.abort();
  }

  private async deliver(report: Report): Promise<void> {
    const { signal } = this.closing;
    let pauseMs = minPauseMs;
    while (!signal.aborted && !(await reportOnce(this.inbox, report))) {
      await sleep(pauseMs, undefined, { signal, ref: false }).catch(() => undefined);
      pauseMs = Math.min(maxPauseMs, 2 * pauseMs);
    }
    this.queued--;
  }
}
