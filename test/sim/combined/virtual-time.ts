// Runs asynchronous code, such as the client library and the backup commands, on the simulator's clock. Timers, clocks
// and random numbers of this thread are replaced for the duration. File I/O is real, takes no virtual time and
// completes in the order of the calls.

import crypto from "node:crypto";
import files, { type FileHandle } from "node:fs/promises";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import type { Random } from "../../../src/base/kernel/random.js";
import { type Alarm, type Clock, epochMs } from "../clock.js";

interface Wasm {
  readonly Module: new (bytes: unknown) => object;
  readonly Instance: new (module: object) => object;
}

export class VirtualTime {
  private hasWoken = false;

  constructor(
    private readonly clock: Clock,
    private readonly random: Random,
  ) {}

  /** Wraps a callback that may settle a promise: the clock then waits until the continuations have run. */
  waking<Args extends unknown[]>(callback: (...args: Args) => void): (...args: Args) => void {
    return (...args) => {
      this.hasWoken = true;
      callback(...args);
    };
  }

  /** Advances the clock until `main` ends or `shouldStop` holds. Throws if that takes longer than `timeoutMs`. */
  async run(main: () => Promise<void>, timeoutMs: number, shouldStop: () => boolean): Promise<void> {
    const endMs = this.clock.nowMs + timeoutMs;
    const restore = this.install();
    try {
      let result: PromiseSettledResult<void> | undefined;
      void Promise.allSettled([main()]).then(([settled]) => {
        result = settled;
      });
      for (await drain(); result === undefined && !shouldStop(); await drain()) {
        if (this.clock.nowMs >= endMs) throw new Error(`the workload did not end within ${timeoutMs / 1000} s`);
        this.hasWoken = false;
        this.clock.runUntil(endMs, () => this.hasWoken || shouldStop());
      }
      if (result?.status === "rejected") throw result.reason;
    } finally {
      restore();
    }
  }

  private install(): () => void {
    const { clock, random } = this;
    const wasm = (globalThis as unknown as { readonly WebAssembly: Wasm }).WebAssembly;
    const clear = (timer?: Alarm): void => void Object.assign(timer ?? {}, { cancelled: true });
    const undo = [
      override(globalThis, {
        setTimeout: (work: () => void, ms = 0) => this.timer(work, ms, false),
        setInterval: (work: () => void, ms = 0) => this.timer(work, ms, true),
        clearTimeout: clear,
        clearInterval: clear,
      }),
      override(timers, { setTimeout: this.sleep.bind(this) }),
      override(performance, { now: () => clock.nowMs }),
      override(Date, { now: () => epochMs + Math.floor(clock.nowMs) }),
      override(Math, { random: () => random.next() }),
      override(crypto, {
        randomUUID: () => [4, 2, 2, 2, 6].map((bytes) => random.hex(bytes)).join("-"),
        randomBytes: (bytes: number) => Buffer.from(random.hex(bytes), "hex"),
      }),
      override(files, serialFiles()),
      // Compilation in the background would end at an arbitrary virtual time.
      override(wasm, {
        instantiate: async (bytes: unknown) => ({ instance: new wasm.Instance(new wasm.Module(bytes)) }),
      }),
    ];
    syncBuiltinESMExports();
    return () => {
      for (const step of undo) step();
      syncBuiltinESMExports();
    };
  }

  private timer(work: () => void, ms: number, repeats: boolean): Alarm {
    const timer = { cancelled: false, unref: (): Alarm => timer };
    const fire = (): void => {
      if (timer.cancelled) return;
      if (repeats) this.clock.after(Math.max(1, ms), fire);
      this.waking(work)();
    };
    this.clock.after(Math.max(1, ms), fire);
    return timer;
  }

  private sleep(ms = 0, value?: unknown, { signal }: { readonly signal?: AbortSignal } = {}): Promise<unknown> {
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = (): void => {
        timer.cancelled = true;
        reject(signal?.reason);
      };
      const wake = (): void => {
        signal?.removeEventListener("abort", abort);
        resolve(value);
      };
      const timer = this.timer(wake, ms, false);
      signal?.addEventListener("abort", abort, { once: true });
    });
  }
}

/** Replaces properties of `target`, and returns a function that restores them. */
export function override(target: object, values: object): () => void {
  const before = Object.fromEntries(Object.keys(values).map((name) => [name, Reflect.get(target, name)]));
  Object.assign(target, values);
  return () => void Object.assign(target, before);
}

/** Counted here, because Node does not list every file operation as an active resource. */
let queuedOperations = 0;

/** Waits until no continuation or file operation is pending. */
async function drain(): Promise<void> {
  do await timers.setImmediate();
  while (
    queuedOperations > 0 ||
    process.getActiveResourcesInfo().some((name) => name.startsWith("FSReq") || name.endsWith("CloseReq"))
  );
}

type Operation = (...args: unknown[]) => Promise<unknown>;

const functions = [
  "appendFile",
  "mkdir",
  "mkdtemp",
  "readdir",
  "readFile",
  "rename",
  "rm",
  "stat",
  "symlink",
  "writeFile",
];
const methods = ["appendFile", "close", "datasync", "read", "sync", "writeFile"];

/** Replacements for the functions of `node:fs/promises`, which run one at a time instead of completing in any order. */
function serialFiles(): object {
  let last: Promise<unknown> = Promise.resolve();
  const queued = (target: object, name: string): Operation => {
    const operation: Operation = Reflect.get(target, name);
    return (...args) => {
      queuedOperations++;
      const result = last.then(() => operation.apply(target, args)).finally(() => queuedOperations--);
      last = result.catch(() => undefined);
      return result;
    };
  };
  const allQueued = (target: object, names: readonly string[]): object =>
    Object.fromEntries(names.map((name) => [name, queued(target, name)]));
  const open = queued(files, "open");
  return {
    ...allQueued(files, functions),
    async open(...args: unknown[]): Promise<FileHandle> {
      const handle = (await open(...args)) as FileHandle;
      return Object.assign(handle, allQueued(handle, methods));
    },
  };
}
