// Delays the connections to one machine, because not every kernel has `netem`. It runs in that machine's namespace.
// Arguments: the machine's address, the one-way delay in milliseconds, and `PUBLIC:HIDDEN` for each port.

import { openProxy } from "../live/proxy.js";

const [host = "", delay, ...ports] = process.argv.slice(2);

for (const pair of ports) {
  const [port = 0, hidden = 0] = pair.split(":").map(Number);
  const proxy = await openProxy({ host, port, target: async () => hidden, nameOf: () => "all" });
  proxy.setConditions("all", { outMs: Number(delay), backMs: Number(delay) });
}
