// Runs the load generator in child processes, so that an overloaded client cannot delay the measurements. Rates and
// callers are divided among the processes, and their results are merged.

import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { observing } from "../live/loops.js";
import { endChild, type ProcessInfo, processTreeOf } from "../live/processes.js";
import type { ClientOptions, Service } from "./entry.js";
import type { Pace, ReadBack, Step } from "./generator.js";
import type { PeerAddress } from "./peers/peer.js";
import { mergeRuns, type SecondStats, sum } from "./statistics.js";
import type { Workload } from "./workloads.js";

type Result<Method extends keyof Service> = Awaited<ReturnType<Service[Method]>>;

const entry = fileURLToPath(new URL("./entry.js", import.meta.url));
/** Rarer garbage collections leave more of the machine to the system under test. */
const execArgv = ["--min-semi-space-size=32", "--max-semi-space-size=32"];
const progressMs = 10_000;

export class Clients {
  private lastId = 0;

  private constructor(private readonly children: readonly ChildProcess[]) {}

  static async start(cleanup: Cleanup, address: PeerAddress, options: ClientOptions, count = 1): Promise<Clients> {
    if (options.isVerified && count > 1) throw new Error("verified rows need a single generator process");
    const clients = new Clients(
      Array.from({ length: count }, () =>
        fork(entry, { stdio: ["ignore", "inherit", "inherit", "ipc"], serialization: "advanced", execArgv }),
      ),
    );
    cleanup.later(() => clients.end());
    await clients.callAll("connect", (index) => [address, { ...options, share: [index, count] }]);
    return clients;
  }

  get pids(): readonly number[] {
    return this.children.flatMap(({ pid }) => pid ?? []);
  }

  async family(): Promise<readonly ProcessInfo[]> {
    return (await Promise.all(this.pids.map(processTreeOf))).flat();
  }

  /** Inserts the rows, and prints the progress of a long load. */
  async load(callers = 64, firstRow = 0): Promise<readonly SecondStats[]> {
    let last = { rows: 0, seconds: 0 };
    const report = async (seconds: number): Promise<void> => {
      const rows = await this.succeeded();
      const rate = (rows - last.rows) / (seconds - last.seconds);
      printProgress(`  ${rows} rows after ${seconds.toFixed(0)} s, now ${rate.toFixed(0)}/s`);
      last = { rows, seconds };
    };
    const loading = this.callAll("load", () => [Math.ceil(callers / this.children.length), firstRow]);
    return mergeRuns(await observing(loading, report, progressMs));
  }

  async run(workload: Workload, ...steps: readonly Step[]): Promise<readonly SecondStats[]> {
    const count = this.children.length;
    const divided = steps.map((step) => ({
      ...step,
      ...("rate" in step && { rate: step.rate / count }),
      ...("callers" in step && { callers: Math.ceil(step.callers / count) }),
    }));
    return mergeRuns(await this.callAll("run", () => [workload, divided]));
  }

  /** Applies load while `work` runs. The last of the seconds is incomplete. */
  async during<T>(workload: Workload, pace: Pace, work: () => Promise<T>): Promise<[readonly SecondStats[], T]> {
    const running = this.run(workload, { ...pace, seconds: Number.POSITIVE_INFINITY });
    return Promise.all([running, work().finally(() => Promise.all([this.stop(), running]))]);
  }

  async stop(): Promise<void> {
    await this.callAll("stop", () => []);
  }

  async succeeded(): Promise<number> {
    return sum(await this.callAll("succeeded", () => []));
  }

  async readBack(): Promise<ReadBack> {
    const [result] = await this.callAll("readBack", () => []);
    if (!result?.rows) throw new Error("the generator has no verified rows");
    return result;
  }

  async end(): Promise<void> {
    await Promise.all(this.children.map((child) => endChild(child, "SIGKILL")));
  }

  private callAll<Method extends keyof Service>(
    method: Method,
    argsOf: (index: number) => Parameters<Service[Method]>,
  ): Promise<Result<Method>[]> {
    return Promise.all(
      this.children.map((child, at) => call<Result<Method>>(child, ++this.lastId, method, argsOf(at))),
    );
  }
}

function call<T>(child: ChildProcess, id: number, method: string, args: readonly unknown[]): Promise<T> {
  return new Promise((resolve, reject) => {
    const onExit = (): void => reject(new Error(`a client process exited during ${method}`));
    const onMessage = (reply: { id: number; result: T; error?: string }): void => {
      if (reply.id !== id) return;
      child.off("message", onMessage).off("exit", onExit);
      if (reply.error === undefined) resolve(reply.result);
      else reject(new Error(`${method} failed in a client process: ${reply.error}`));
    };
    child.on("message", onMessage).on("exit", onExit);
    child.send({ id, method, args }, (error) => error && onExit());
  });
}
