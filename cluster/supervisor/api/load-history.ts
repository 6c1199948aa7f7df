// Reads and extends the stream of roll-ups for backups. Roll-ups travel as base64.

import type { BodyOf } from "../../../src/api/protocol/operations.js";
import type { AppendOutcome } from "../../../src/base/kernel/effect.js";
import { fail, ok } from "../../../src/base/kernel/fault.js";
import { streams, subjects } from "../../../src/base/names/subjects.js";
import { decodeRollup, rollupPageBytes } from "../../../src/prediction/load/rollup.js";
import type { Inbox } from "../../runtime/inbox.js";
import { createLogStreams } from "../../runtime/log.js";
import { readMessage, readStreamState } from "../../runtime/stream-reads.js";
import type { SupervisorAnswer } from "./service.js";

const log = { stream: streams.history, subject: subjects.history };
const timeoutMs = 2000;
const rollupsPerPage = 100;
const silent = fail("UNAVAILABLE", "the stream of the load history does not answer; try again");
const missing = fail("NOT_POSSIBLE", "the cluster keeps no load history, because its NATS account lacks that stream");

/** A position in another stream counts as the start. */
export async function exportLoadHistory(
  inbox: Inbox,
  { after }: BodyOf<"exportLoadHistory">,
): Promise<SupervisorAnswer> {
  const stream = await readStreamState(inbox, log.stream, timeoutMs);
  if (stream.kind !== "state") return stream.kind === "gone" ? missing : silent;
  const { created, firstSeq, lastSeq } = stream.state;
  let seq = Math.max(0, firstSeq - 1, after?.created === created && after.seq <= lastSeq ? after.seq : 0);
  const rollups: string[] = [];
  for (let bytes = 0; seq < lastSeq && bytes < rollupPageBytes && rollups.length < rollupsPerPage;) {
    const found = await readMessage(inbox, log.stream, { seq: ++seq }, timeoutMs, true);
    if (found.kind === "unknown" || found.kind === "gone") return silent;
    if (found.kind === "none" || found.integrity === "damaged") continue;
    rollups.push(Buffer.from(found.record.bytes).toString("base64"));
    bytes += found.record.bytes.length;
  }
  return ok({ rollups, position: { created, seq }, more: seq < lastSeq });
}

/** May be repeated, because a roll-up replaces an earlier one for the same hour. */
export async function importLoadHistory(inbox: Inbox, body: BodyOf<"importLoadHistory">): Promise<SupervisorAnswer> {
  const rollups = body.rollups.map((text) => new Uint8Array(Buffer.from(text, "base64")));
  if (!rollups.every((bytes) => decodeRollup(bytes).ok))
    return fail("BAD_REQUEST", "importLoadHistory takes the roll-ups that exportLoadHistory returns");
  const stream = await readStreamState(inbox, log.stream, timeoutMs);
  if (stream.kind !== "state") return stream.kind === "gone" ? missing : silent;
  const logs = createLogStreams(inbox, { appendTimeoutMs: timeoutMs, readTimeoutMs: timeoutMs });
  let expectedSeq = stream.state.messages === 0 ? 0 : stream.state.lastSeq;
  for (const bytes of rollups) {
    const outcome = await new Promise<AppendOutcome>((done) => logs.append({ log, bytes, expectedSeq }, done));
    if (outcome.kind !== "stored") return silent;
    expectedSeq = outcome.seq;
  }
  return ok({ done: true });
}
