// The table of NATS servers, shared by `foreshard top` and the page.

import type { ServerLoad } from "../../../src/control/nats/load.js";

const MiB = 1024 * 1024;

export const natsHeads = ["NATS server", "state", "appends/s", "MiB/s", "leaders", "streams", "stored MiB"] as const;

export function natsCells({ name, isUp, messagesPerS, bytesPerS, leaders, copies, storedBytes }: ServerLoad): string[] {
  const figures = [
    messagesPerS.toFixed(0),
    (bytesPerS / MiB).toFixed(1),
    leaders,
    copies,
    (storedBytes / MiB).toFixed(0),
  ];
  return [name, isUp ? "up" : "down", ...figures.map(String)];
}
