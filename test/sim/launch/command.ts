// `npm run simulate -- --launch`: runs the launches of a range of seeds, and prints a line for each and a summary.

import { Piscina } from "piscina";
import type { LaunchCase } from "./scenario.js";
import type { LaunchJob, LaunchReport } from "./seed.js";

export interface LaunchOptions {
  /** The seeds take turns through the cases. */
  readonly cases: readonly LaunchCase[];
  readonly seeds: readonly [number, number];
  readonly jobs: number;
  readonly scale?: number | undefined;
  readonly verbose?: boolean | undefined;
  readonly trace?: boolean | undefined;
}

const seedFile = new URL("./seed.js", import.meta.url).href;

export function launchJobs(first: number, last: number, cases: readonly LaunchCase[]): LaunchJob[] {
  return Array.from({ length: last - first + 1 }, (_, at) => ({
    seed: first + at,
    case: cases[(first + at) % cases.length] ?? "announced",
  }));
}

export async function runLaunches({ cases, seeds, jobs, scale, verbose, trace }: LaunchOptions): Promise<void> {
  const threads = new Piscina<LaunchJob, LaunchReport>({ filename: seedFile, minThreads: 1, maxThreads: jobs });
  const running = launchJobs(...seeds, cases).map((job) =>
    threads.run({ ...job, scale, trace }).catch((error: unknown): LaunchReport => {
      const problems = [`exception: ${error instanceof Error ? error.stack : error}`];
      return { ...job, isCovered: false, problems, line: `FAIL seed ${job.seed} ${job.case}`, details: [] };
    }),
  );
  for (const next of running) {
    const { line, problems, details } = await next;
    console.log([line, ...problems, ...(verbose === true ? details : [])].join("\n     "));
  }
  const reports = await Promise.all(running);
  await threads.destroy();
  const failed = reports.filter(({ problems }) => problems.length > 0);
  const covered = reports.filter(({ isCovered }) => isCovered).length;
  console.log(
    `${reports.length - failed.length} of ${reports.length} passed; ${covered} had to be served from the start`,
  );
  const kindsOf = ({ problems }: LaunchReport): string[] => problems.map((text) => text.split(":")[0] ?? "");
  for (const kind of new Set(failed.flatMap(kindsOf)))
    console.log(
      `${kind}: seeds ${failed.flatMap((report) => (kindsOf(report).includes(kind) ? report.seed : [])).join(" ")}`,
    );
  if (failed.length > 0) process.exitCode = 1;
}
