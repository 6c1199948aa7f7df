// A client with few requests, on a small table of its own.

import { setTimeout as sleep } from "node:timers/promises";
import type { Cleanup } from "../live/cleanup.js";
import { printProgress } from "../live/figures.js";
import { type Finding, requirement } from "../live/findings.js";
import { readBackText } from "../load/generator.js";
import { Clients } from "../load/processes.js";
import { errorsText, type Summary, summarize, summaryText } from "../load/statistics.js";
import { mixed } from "../load/workloads.js";
import { costOf } from "./bulk-cost.js";
import { type Subject, tables } from "./subject.js";

const [rows, rate, deadlineMs] = [200, 100, 5000];

export class LightClient {
  private constructor(
    private readonly clients: Clients,
    private readonly subject: Subject,
  ) {}

  static async start(cleanup: Cleanup, subject: Subject): Promise<LightClient> {
    const options = { rows, documents: "orders", deadlineMs, isVerified: true } as const;
    const clients = await Clients.start(cleanup, await subject.addressOf(tables.cached), options);
    await clients.load();
    return new LightClient(clients, subject);
  }

  async alone(seconds: number): Promise<Summary> {
    return summarize((await this.clients.run(mixed, { rate, seconds: seconds + 1 })).slice(1));
  }

  /** The servers' additional CPU use. Other work fades with time, so the idle phase comes first. */
  async cores(seconds: number): Promise<number> {
    if (this.subject.cpuMsOf === undefined) return 0;
    await this.alone(seconds);
    const idle = await costOf(this.subject, () => sleep(1000 * seconds));
    const busy = await costOf(this.subject, () => this.alone(seconds));
    const [idleCores = 0, busyCores = 0] = [idle, busy].map(({ cpuMs = 0, ms }) => cpuMs / ms);
    printProgress(`  cores: ${idleCores.toFixed(2)} when idle, ${busyCores.toFixed(2)} with the light client`);
    return Math.max(0, busyCores - idleCores);
  }

  async beside<T>(work: () => Promise<T>): Promise<{ result: T; load: Summary; finding: Finding }> {
    const [seconds, result] = await this.clients.during(mixed, { rate }, work);
    const [load, found] = [summarize(seconds), await this.clients.readBack()];
    printProgress(`  light client: ${summaryText(load)}; ${readBackText(found)}`);
    const finding = requirement(
      "the light client has no failed request or lost write",
      `${errorsText(load)}, ${found.lost + found.unread} lost`,
      load.succeeded > 0 && load.failed + found.lost + found.unread === 0,
      load,
    );
    return { result, load, finding };
  }
}
