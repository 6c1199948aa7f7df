// Notifies the leaders that a host's process or thread has exited, so that they need not wait for its lease to expire.
// The message is repeated in case an election is in progress; leaders ignore duplicates.

import type { HostDied } from "../../src/api/protocol/control.js";
import { pack } from "../../src/base/kernel/msgpack.js";
import { subjects } from "../../src/base/names/subjects.js";
import { checksumLine } from "../runtime/checksum.js";
import type { Connection } from "../runtime/connection.js";

const afterMs = [0, 100, 250, 500, 1_000, 1_500, 3_000] as const;

export function announceDeath(connection: Connection, node: string, incarnation: string): void {
  const news: HostDied = { kind: "hostDied", node, incarnation };
  for (const pauseMs of afterMs) setTimeout(() => say(connection, news), pauseMs).unref();
}

function say(connection: Connection, news: HostDied): void {
  // A message published while disconnected would be silently dropped or arrive too late.
  if (!connection.isUp()) return;
  const body = pack(news);
  connection.publish(subjects.hostDied, body, "", checksumLine(body));
}
