// Connects the workload's key clients to the simulated network.

import { type Connection, subjectOf } from "../../tools/lab/workload/keys/connection.js";
import type { World } from "./world.js";

export function connectionOf({ clock, network }: World, host: string): Connection {
  return {
    nowMs: () => clock.nowMs,
    after: (ms, work) => void clock.after(ms, work),
    query: (table, op, body, timeoutMs, done) => network.ask(host, subjectOf(table, op), body, timeoutMs, done),
  };
}
