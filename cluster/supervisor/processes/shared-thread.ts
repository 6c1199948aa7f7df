// Runs several hosts in one worker thread, where they share compiled code, CPU caches and wake-ups.
// - A host has ended only when it has closed everything or the thread has exited, so its successor can open the store.
// - A host that stops, fails or is killed does not affect the others, unless it cannot be closed.
// - The thread exits with its last host.

import { MessageChannel, type MessagePort } from "node:worker_threads";
import type { HeapLimits } from "../../platform/memory.js";
import { endOfPort } from "./endpoint.js";
import type { HostHandle, OpenHost } from "./handle.js";
import { handleTo } from "./remote.js";
import { startThread, type Thread } from "./thread-handle.js";

export type ThreadCommand =
  | { readonly kind: "open"; readonly id: number; readonly port: MessagePort }
  | { readonly kind: "close"; readonly id: number }
  | { readonly kind: "abort"; readonly why: string };

export interface HostClosed {
  readonly id: number;
  readonly why: string;
}

export interface SharedThreadOptions {
  readonly maxThreads: number;
  readonly heap?: HeapLimits | undefined;
  /** If a host takes longer to close, its thread is ended. The default exceeds the timeouts of its pool and store. */
  readonly closeTimeoutMs?: number;
}

/** A thread that has not obeyed an abort by then is blocked. */
const abortTimeoutMs = 1000;

/** Opens each host in a new thread or, at the limit, in the one with the fewest hosts. */
export function sharedThreads({ maxThreads, heap, closeTimeoutMs = 20_000 }: SharedThreadOptions): OpenHost {
  let threads: SharedThread[] = [];
  return (name, moduleUrl) => {
    threads = threads.filter(({ isEnding }) => !isEnding);
    if (threads.length < maxThreads) threads.push(new SharedThread(heap, closeTimeoutMs));
    return threads.reduce((a, b) => (b.hostCount < a.hostCount ? b : a)).open(name, moduleUrl);
  };
}

interface Guest {
  /** The supervisor no longer waits for a graceful stop. */
  isDismissed: boolean;
  timer?: NodeJS.Timeout;
  onEnded(why: string): void;
}

class SharedThread {
  isEnding = false;
  private readonly thread: Thread;
  private readonly guests = new Map<number, Guest>();
  private lastId = 0;
  private abortReason: string | undefined;

  constructor(
    heap: HeapLimits | undefined,
    private readonly closeTimeoutMs: number,
  ) {
    this.thread = startThread("cluster/supervisor/processes/shared-thread-entry.js", "nodes", heap);
    this.thread.worker.on("message", ({ id, why }: HostClosed) => this.onClosed(id, why));
    void this.thread.ended.then((why) => {
      this.isEnding = true;
      for (const id of this.guests.keys()) this.onClosed(id, this.abortReason ?? why);
    });
  }

  get hostCount(): number {
    return this.guests.size;
  }

  open(name: string, moduleUrl: string): HostHandle {
    const id = ++this.lastId;
    const { port1, port2 } = new MessageChannel();
    const ended = new Promise<string>((onEnded) => this.guests.set(id, { isDismissed: false, onEnded }));
    void ended.then(() => port1.close());
    this.send({ kind: "open", id, port: port2 });
    const dismiss = (): void => this.close(id, name, true);
    const forceDelayMs = this.closeTimeoutMs + abortTimeoutMs;
    const far = { name, pid: process.pid, end: endOfPort(port1), ended, dismiss, force: dismiss, forceDelayMs };
    return handleTo(far, moduleUrl, () => this.close(id, name, false));
  }

  private close(id: number, name: string, isDismissed: boolean): void {
    const guest = this.guests.get(id);
    if (guest === undefined) return;
    guest.isDismissed ||= isDismissed;
    guest.timer ??= setTimeout(() => this.abort(`its thread was ended because ${name} hung`), this.closeTimeoutMs);
    this.send({ kind: "close", id });
    this.endIfUnused();
  }

  private onClosed(id: number, why: string): void {
    const guest = this.guests.get(id);
    this.guests.delete(id);
    clearTimeout(guest?.timer);
    this.endIfUnused();
    if (this.guests.size > 0) guest?.onEnded(why);
    else void this.thread.ended.then(() => guest?.onEnded(why));
  }

  private endIfUnused(): void {
    if ([...this.guests.values()].every(({ isDismissed }) => isDismissed)) this.abort("it was stopped");
  }

  private abort(why: string): void {
    if (this.isEnding) return;
    this.isEnding = true;
    this.abortReason = why;
    this.send({ kind: "abort", why });
    setTimeout(this.thread.terminate, abortTimeoutMs).unref();
  }

  private send(command: ThreadCommand): void {
    this.thread.worker.postMessage(command, command.kind === "open" ? [command.port] : []);
  }
}
