// Connects the workload's key clients to the simulated network.

import { subjects } from "../../src/base/names/subjects.js";
import type { Connection } from "../../tools/lab/workload/keys/connection.js";
import type { World } from "./world.js";

export function connectionOf({ clock, network }: World, host: string): Connection {
  return {
    nowMs: () => clock.nowMs,
    after: (ms, work) => void clock.after(ms, work),
    query: (table, op, body, timeoutMs, done) =>
      network.ask(host, table === "_cluster" ? subjects.cluster(op) : subjects.query(table, op), body, timeoutMs, done),
  };
}
