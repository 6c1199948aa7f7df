// Stops nats-server and removes temporary folders after this process exits, even if it is killed.
// A shell (a few hundred kilobytes) blocks on a pipe from this process and cleans up when the pipe closes.

import { type ChildProcess, spawn } from "node:child_process";
import { withoutStores } from "../platform/child-stdio.js";

/** Sends SIGTERM, and SIGKILL after ten seconds. */
const endServer = `read -r _
kill -TERM "$1" 2>/dev/null || exit 0
for _ in 1 2 3 4 5 6 7 8 9 10; do sleep 1; kill -0 "$1" 2>/dev/null || exit 0; done
grep -q -- "$2" "/proc/$1/cmdline" 2>/dev/null && kill -KILL "$1"`;

/** First waits for servers that still write to the folder. */
const removeFolder = `read -r _
for _ in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15; do
  busy=
  for pid in $(cat "$1"/nats/*/nats-server.pid 2>/dev/null); do kill -0 "$pid" 2>/dev/null && busy=1; done
  [ -z "$busy" ] && break
  sleep 1
done
rm -rf -- "$1"`;

/** Stops `pid`, whose command line contains `mark`, when this process exits. Returns a cancel function. */
export function guard(pid: number, mark: string): () => void {
  return runOnExit(endServer, [String(pid), mark]);
}

/** Removes a cluster's folder when this process exits. Returns a cancel function. */
export function removeOnExit(folder: string): () => void {
  return runOnExit(removeFolder, [folder]);
}

function runOnExit(script: string, args: readonly string[]): () => void {
  const shell: ChildProcess = withoutStores(["pipe", "ignore", "ignore"], (stdio) =>
    spawn("/bin/sh", ["-c", script, "foreshard-guard", ...args], { stdio, detached: true }),
  );
  shell.on("error", () => undefined);
  shell.stdin?.on("error", () => undefined);
  return () => {
    shell.kill("SIGKILL");
  };
}
