// Keeps the directory in a JetStream stream, one whole record for each change, and a copy in the data folder.
// - A change is appended only behind the record that it was computed from.
// - The copy answers logins while JetStream is unavailable, and refills a stream that was lost or rolled back.

import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { limits } from "../../src/base/config/limits.js";
import type { AppendOutcome } from "../../src/base/kernel/effect.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { streams, subjects } from "../../src/base/names/subjects.js";
import { writePrivate } from "../nats-server/credentials.js";
import type { Log } from "../platform/log.js";
import type { Inbox } from "../runtime/inbox.js";
import { createLogStreams } from "../runtime/log.js";
import { isStoredDamaged, LogReader } from "../runtime/log-reader.js";
import { ensureStream, loginsStream } from "../runtime/streams.js";
import { type Directory, directorySchema, emptyDirectory } from "./directory.js";
import { sharedRuns, takeTurns } from "./turns.js";

export interface DirectoryStore {
  /** The newest directory that this supervisor has seen. */
  known(): Directory;
  /** Reads the stream. Fails if JetStream does not answer. */
  read(): Promise<Result<Directory>>;
  /** Stores the result of `step`, which may run several times, unless the stream already holds it. */
  update(step: (directory: Directory) => Result<Directory>, timeoutMs: number): Promise<Result<Directory>>;
}

export interface StorePorts {
  readonly inbox: Inbox;
  readonly dataDir: string;
  /** The replica count of a new stream. */
  readonly copies: number;
  readonly log: Log;
  onChange(): void;
}

interface Last {
  readonly stored: Directory;
  /** Undefined if there is no stream. */
  readonly seq: number | undefined;
}

const subject = { stream: streams.logins, subject: subjects.logins };
const callMs = 2000;
const retryMs = 100;
/** An export must fit in the request that imports it. */
const maxBytes = limits.requestBytes - 4096;
const unavailable = fail("UNAVAILABLE", "the stream of users does not answer; try again");

export async function openStore({ inbox, dataDir, copies, log, onChange }: StorePorts): Promise<DirectoryStore> {
  const file = join(dataDir, "logins.json");
  const reader = new LogReader(inbox, callMs);
  const logs = createLogStreams(inbox, { appendTimeoutMs: callMs, readTimeoutMs: callMs });
  let known = decode(await readFile(file, "utf8").catch(() => "")) ?? emptyDirectory;
  const inTurn = takeTurns();
  const saveCopy = sharedRuns(() =>
    writePrivate(file, JSON.stringify(known)).catch((error: unknown) =>
      log("warn", "loginsNotCopied", { why: String(error) }),
    ),
  );

  async function learn(found: Directory): Promise<void> {
    if (found.revision === 0 || (found.id === known.id && found.revision <= known.revision)) return;
    known = found;
    onChange();
    await saveCopy();
  }

  async function readLast(): Promise<Result<Last>> {
    const last = await reader.message({ log: subject, at: "last", seq: 0 });
    if (last.kind === "unknown") return unavailable;
    if (last.kind !== "message") return ok({ stored: emptyDirectory, seq: last.kind === "none" ? 0 : undefined });
    const intact = isStoredDamaged(last) ? await reader.recordBefore(subject, last.record.seq) : last;
    if (intact.kind === "unknown") return unavailable;
    const stored = "record" in intact ? decode(Buffer.from(intact.record.bytes).toString()) : emptyDirectory;
    if (stored === undefined) return fail("INTERNAL", `the last record of ${streams.logins} cannot be decoded`);
    await learn(stored);
    return ok({ stored, seq: last.record.seq });
  }

  async function append(next: Directory, seq: number | undefined): Promise<Result<AppendOutcome>> {
    const bytes = Buffer.from(JSON.stringify(next));
    if (bytes.length > maxBytes)
      return fail("TOO_LARGE", `all users together would exceed ${maxBytes} bytes: name fewer tables, or all with *`);
    const made = seq === undefined ? await ensureStream(inbox, loginsStream, copies) : ok(undefined);
    if (!made.ok) return made;
    return ok(await new Promise((resolve) => logs.append({ log: subject, bytes, expectedSeq: seq ?? 0 }, resolve)));
  }

  async function update(step: (directory: Directory) => Result<Directory>, endMs: number): Promise<Result<Directory>> {
    /** Appends that may still take effect. */
    const doubtful: Directory[] = [];
    for (; performance.now() < endMs; await pause(retryMs)) {
      const last = await readLast();
      if (!last.ok && last.fault.code === "UNAVAILABLE") continue;
      if (!last.ok) return last;
      const { stored, seq } = last.value;
      if (doubtful.some((one) => isDeepStrictEqual(one, stored))) return ok(stored);
      const stepped = step(known);
      if (!stepped.ok) return doubtful.length === 0 ? stepped : unknownOutcome;
      if (isDeepStrictEqual(stepped.value, stored)) return stepped;
      // A revision from the clock also exceeds those of a directory that was lost. Refilling the stream keeps the
      // revision, so that it cannot outrank a newer copy on another machine.
      const revision = Math.max(known.revision + 1, Date.now());
      const id = known.id || randomBytes(8).toString("hex");
      const next = isDeepStrictEqual(stepped.value, known) ? known : asStored({ ...stepped.value, id, revision });
      const outcome = await append(next, seq);
      if (!outcome.ok) return outcome;
      if (outcome.value.kind === "stored") return learn(next).then(() => ok(next));
      if (outcome.value.kind === "full") return fail("LOG_FULL", `users cannot be stored: ${outcome.value.why}`);
      if (outcome.value.kind === "unknown") doubtful.push(next);
    }
    return doubtful.length === 0 ? unavailable : unknownOutcome;
  }

  return {
    known: () => known,
    read: sharedRuns(async () => {
      const last = await readLast();
      return last.ok ? ok(known) : last;
    }),
    update(step, timeoutMs) {
      const endMs = performance.now() + timeoutMs;
      return inTurn(() => update(step, endMs));
    },
  };
}

const unknownOutcome = fail("UNKNOWN_OUTCOME", "the change may or may not be stored; check with foreshard user list");

/** Drops fields that are undefined, so that the result equals what is read back. */
function asStored(directory: Directory): Directory {
  return directorySchema.parse(JSON.parse(JSON.stringify(directory)));
}

function decode(text: string): Directory | undefined {
  return directorySchema.safeParse(valueOfJson(text)).data;
}
