// Entry point of a child process that runs one host.
// - The process does not outlive its parent: when the channel closes, it stops the host and exits within `orphanMs`.

import { trimMallocPeriodically } from "../../platform/malloc-trim.js";
import { serveHost } from "./inside.js";

const orphanMs = 5_000;

const { stop } = serveHost({
  post: (message) => {
    if (process.connected) process.send?.(message, undefined, undefined, () => undefined);
  },
  on: (listener) => process.on("message", listener),
  off: (listener) => process.off("message", listener),
});

function shutDown(): void {
  setTimeout(() => process.exit(1), orphanMs).unref();
  void stop()
    .catch(() => undefined)
    .then(() => process.exit(0));
}

process.once("disconnect", shutDown);
process.once("SIGTERM", shutDown);
// Ctrl-C reaches the whole process group, but the supervisor decides the shutdown order.
process.on("SIGINT", () => undefined);
trimMallocPeriodically();
