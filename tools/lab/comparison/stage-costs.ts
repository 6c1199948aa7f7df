// Counts what each stage of a request has used so far, from the kernel's counters for each thread.

import { existsSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { until } from "../../../cluster/nats-server/until.js";
import { namedProcessesOf, type ProcessInfo } from "../live/processes.js";

export const stages = ["client", "NATS servers", "nodes' event loops", "nodes' other threads"] as const;
export type Stage = (typeof stages)[number];

export const counters = ["cpuNs", "wakeUps", "calls", "bytes", "allocated"] as const;
/** `calls` and `bytes` are those of reads and writes, on sockets and files. Only event loops report `allocated`. */
export type Costs = Record<(typeof counters)[number], number>;

const reportTimeoutMs = 10_000;

export class StageMeter {
  /** The Node processes write their reports to `folder`. */
  constructor(private readonly folder: string) {}

  /** For NODE_OPTIONS. */
  get preloadOption(): string {
    const module = new URL("./allocation-report.js", import.meta.url);
    module.searchParams.set("folder", this.folder);
    return `--import=${module.href}`;
  }

  async read(servers: readonly ProcessInfo[], clients: readonly number[]): Promise<Map<Stage, Costs>> {
    const nodes = namedProcessesOf(servers).flatMap(({ name, pid }) => (/^n\d/.test(name) ? pid : []));
    const costs = new Map<Stage, Costs>();
    const add = (stage: Stage, more: Partial<Costs>): void => {
      const sums = costs.get(stage) ?? { cpuNs: 0, wakeUps: 0, calls: 0, bytes: 0, allocated: 0 };
      for (const counter of counters) sums[counter] += more[counter] ?? 0;
      costs.set(stage, sums);
    };
    for (const pid of clients) for (const [, thread] of threadsOf(pid)) add("client", thread);
    for (const { pid } of servers.filter(isNatsServer))
      for (const [, thread] of threadsOf(pid)) add("NATS servers", thread);
    for (const pid of nodes)
      for (const [id, thread] of threadsOf(pid))
        add(id === pid ? "nodes' event loops" : "nodes' other threads", thread);
    await Promise.all(
      [...clients, ...nodes].map(async (pid) => {
        const allocated = await this.allocatedBy(pid);
        add(nodes.includes(pid) ? "nodes' event loops" : "client", { allocated });
      }),
    );
    return costs;
  }

  private async allocatedBy(pid: number): Promise<number> {
    const file = join(this.folder, String(pid));
    rmSync(file, { force: true });
    process.kill(pid, "SIGWINCH");
    if (!(await until(async () => existsSync(file), reportTimeoutMs, 5)))
      throw new Error(`process ${pid} did not report its allocations`);
    return Number(readFileSync(file, "utf8"));
  }
}

function isNatsServer({ args: [program = ""] }: ProcessInfo): boolean {
  return basename(program).startsWith("nats-server");
}

function threadsOf(pid: number): (readonly [id: number, costs: Partial<Costs>])[] {
  return readdirSync(`/proc/${pid}/task`).flatMap((id) => {
    try {
      const read = (file: string): string => readFileSync(`/proc/${pid}/task/${id}/${file}`, "utf8");
      const [[cpuNs = 0, , wakeUps = 0], io] = [read("schedstat").split(" ").map(Number), read("io")];
      const sumOf = (names: RegExp): number =>
        [...io.matchAll(names)].reduce((sum, [, count]) => sum + Number(count), 0);
      const costs = { cpuNs, wakeUps, calls: sumOf(/^sysc[rw]: (\d+)/gm), bytes: sumOf(/^[rw]char: (\d+)/gm) };
      return [[Number(id), costs] as const];
    } catch {
      // The thread has ended.
      return [];
    }
  });
}
