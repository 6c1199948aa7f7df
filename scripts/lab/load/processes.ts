// Starts and controls load generator processes and collects their results.

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import type { Cleanup } from "../live/cleanup.js";
import { endChild } from "../live/processes.js";
import type { ReadBack } from "./generator.js";
import type { GeneratorCommand, Outcome, Reply } from "./messages.js";

const entry = fileURLToPath(new URL("./entry.js", import.meta.url));

export class Callers {
  private ids = 0;

  private constructor(
    private readonly children: readonly ChildProcess[],
    /** Kills all processes. */
    readonly end: () => Promise<unknown> | unknown,
  ) {}

  /** `execArgv` holds Node.js command-line options. */
  static start(cleanup: Cleanup, count: number, execArgv: string[] = []): Callers {
    const children = Array.from({ length: count }, () =>
      fork(entry, { stdio: ["ignore", "inherit", "inherit", "ipc"], execArgv }),
    );
    return new Callers(
      children,
      cleanup.later(() => Promise.all(children.map((child) => endChild(child, "SIGKILL")))),
    );
  }

  get pids(): readonly number[] {
    return this.children.flatMap(({ pid }) => pid ?? []);
  }

  /** Sends each process the command that `order` returns for its index. */
  broadcast(order: (at: number) => GeneratorCommand): Promise<readonly Reply[]> {
    return Promise.all(this.children.map((child, at) => ask(child, ++this.ids, order(at))));
  }

  /** The rate and the callers are divided among the processes. */
  async run(
    order: Omit<Extract<GeneratorCommand, { kind: "run" }>, "process" | "processes">,
  ): Promise<readonly Outcome[]> {
    const processes = this.children.length;
    const rate = order.perSecond === undefined ? {} : { perSecond: order.perSecond / processes };
    const callers = Math.max(1, Math.round(order.callers / processes));
    const replies = await this.broadcast((process) => {
      return { ...order, ...rate, callers, seed: order.seed * 100 + process, process, processes };
    });
    return replies.flatMap((reply) => (reply.kind === "ran" ? [reply.outcome] : []));
  }

  async readBack(): Promise<ReadBack> {
    const sum = { rows: 0, lost: 0, unread: 0, acknowledged: 0 };
    for (const reply of await this.broadcast(() => ({ kind: "readBack" })))
      if (reply.kind === "readBack") for (const key of Object.keys(sum) as (keyof ReadBack)[]) sum[key] += reply[key];
    return sum;
  }

  /** Stops the processes gracefully, so that Node writes any output that is due on exit. */
  async leave(): Promise<void> {
    const ended = this.children.map((child) => once(child, "exit"));
    for (const child of this.children) child.disconnect();
    await Promise.all(ended);
  }
}

function ask(child: ChildProcess, id: number, order: GeneratorCommand): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const settle = (): void => {
      child.off("message", onMessage);
      child.off("exit", onExit);
    };
    const onMessage = (reply: Reply): void => {
      if (reply.id !== id) return;
      settle();
      if (reply.kind === "failed")
        reject(new Error(`the command ${order.kind} failed in a client process: ${reply.why}`));
      else resolve(reply);
    };
    const onExit = (): void => {
      settle();
      reject(new Error(`a client process exited during the command ${order.kind}`));
    };
    child.on("message", onMessage);
    child.on("exit", onExit);
    child.send({ id, order }, (error) => error && onExit());
  });
}
