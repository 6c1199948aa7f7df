#!/usr/bin/env node

// Benchmarks monitoring on a cluster of 1,000 fragments: page size, time to first paint in a real browser, CPU cost of
// an open page, and the size and scrape time of `/metrics`.
// Each host is a separate process, so the supervisor's CPU time covers only the page, metrics and supervision.

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../cluster/nats-server/until.js";
import { chromiumPath, noChromium, openWindow, type Window } from "../live/chromium.js";
import type { Cleanup } from "../live/cleanup.js";
import { loadAverage, median, printProgress, printResults, spreadText } from "../live/figures.js";
import { TrialCluster } from "../live/trial-cluster.js";
import { Clients } from "../load/processes.js";
import { summarize } from "../load/statistics.js";
import { gets } from "../load/workloads.js";
import { type BenchOptions, runBench } from "./options.js";
import { coresUsed, cpuMsOf, type Opened, openBaseline, openPage, updateSizesOf } from "./page/watch.js";

const fragments = 1_000;
const table = "many";
const getsPerSecond = 2000;
const watchedMs = 20_000;
const scrapes = 30;
const forecastsLimitMs = 120_000;

async function page({ tries, isJson, seed }: BenchOptions, cleanup: Cleanup): Promise<boolean> {
  const cluster = await TrialCluster.run(cleanup, {
    nodes: 4,
    isolation: "processes",
    restart: "never",
    more: ["--page", "127.0.0.1:0", "--sample-interval", "1s"],
  });
  const url = cluster.ready.pageUrl;
  if (url === undefined) throw new Error("the dashboard is disabled");
  const client = await cluster.client(cleanup);
  await client.admin.createTable({ name: table, fragments });
  const address = { kind: "library", login: cluster.login, table } as const;
  const clients = await Clients.start(cleanup, address, { rows: 8 * fragments, documents: 10, seed });
  await clients.load();
  const running = clients.run(gets, { rate: getsPerSecond, seconds: Number.POSITIVE_INFINITY });
  printProgress(`${fragments} fragments with 3 replicas on 4 nodes, ${getsPerSecond} gets/s`);
  if (!(await until(async () => (await forecast(url)) >= fragments, forecastsLimitMs, 1_000)))
    printProgress(`only ${await forecast(url)} fragments have a forecast; continuing`);

  const server = (): Promise<number> => cpuMsOf(cluster.pid, isSupervisor);
  const alone = (await coresUsed({ server }, watchedMs)).get("server") ?? Number.NaN;
  printProgress(`supervisor CPU with no dashboard open: ${percent(alone)} of a core`);
  const scraped = await scrape(url, server, alone);
  const news = await updateSizesOf(url, 5_000);
  const path = chromiumPath();
  const window = path === undefined ? undefined : await openWindow(cleanup, path);
  const seen = window === undefined ? undefined : await look(window, url, tries, server);
  await clients.stop();
  const { succeeded, failed } = summarize(await running);
  const still = window === undefined ? undefined : await picturesOf(window, url, tries);
  await cluster.stop();

  const noBrowser = `SKIPPED: ${noChromium}`;
  printResults(
    isJson,
    ["what", "target", "measured"],
    [
      [
        "dashboard download size, without updates",
        "250,000",
        seen === undefined
          ? noBrowser
          : `${seen.fileBytes} in ${seen.files} files; external requests: ${seen.foreign.length}`,
      ],
      [
        "first render in Chromium, cold cache",
        "0.5 s",
        seen === undefined ? noBrowser : spreadText(seen.firstPicturesMs),
      ],
      ["… baseline: /healthz in the same browser", "-", seen === undefined ? noBrowser : spreadText(seen.linesMs)],
      [
        "… browser CPU time until first render; baseline",
        "-",
        seen === undefined ? noBrowser : `${spreadText(seen.browserMs)}; ${spreadText(seen.lineBrowserMs)}`,
      ],
      [
        "first render on an idle cluster; baseline",
        "0.5 s",
        still === undefined ? noBrowser : `${spreadText(still.firstPicturesMs)}; ${spreadText(still.linesMs)}`,
      ],
      ["update size: initial; per second", "-", `${news.firstBytes} B; ${Math.round(news.bytesPerSecond)} B`],
      [
        "supervisor CPU: no dashboard open; one open",
        "-",
        `${percent(alone)}; ${seen === undefined ? noBrowser : percent(seen.server)} of a core`,
      ],
      ["… server CPU per open dashboard", "5 %", seen === undefined ? noBrowser : percent(seen.server - alone)],
      [
        "browser CPU: renderer; all processes",
        "5 %",
        seen === undefined ? noBrowser : `${percent(seen.renderer)}; ${percent(seen.browser)} of a core`,
      ],
      ["series of /metrics", "5,000", `${scraped.series} in ${scraped.bytes} B`],
      [
        "a scrape",
        "100 ms",
        `median ${median(scraped.tookMs)?.toFixed(1)} ms, slowest of ${scrapes} ${Math.max(...scraped.tookMs).toFixed(1)} ms; CPU time ${scraped.cpuMs.toFixed(1)} ms each`,
      ],
      ["gets succeeded, failed", "-", `${succeeded}, ${failed}`],
      ["load average", "-", loadAverage().toFixed(1)],
    ],
    { fragments, seen, still, news, alone, ...scraped, answered: succeeded, failed },
  );
  return failed === 0 && succeeded > 0 && (seen?.foreign.length ?? 0) === 0;
}

/** Time to first paint and browser CPU time, measured alternately for the dashboard and a one-line baseline page. */
interface Pictures {
  readonly firstPicturesMs: readonly number[];
  readonly browserMs: readonly number[];
  readonly linesMs: readonly number[];
  readonly lineBrowserMs: readonly number[];
}

async function picturesOf(window: Window, url: string, tries: number): Promise<Pictures> {
  const firstPicturesMs: number[] = [];
  const browserMs: number[] = [];
  const linesMs: number[] = [];
  const lineBrowserMs: number[] = [];
  for (let at = 0; at < tries; at++) {
    const line = await openBaseline(window, url);
    linesMs.push(line.tookMs);
    lineBrowserMs.push(line.browserCpuMs);
    const picture = await openPage(window, url);
    firstPicturesMs.push(picture.firstPictureMs);
    browserMs.push(picture.browserCpuMs);
  }
  return { firstPicturesMs, browserMs, linesMs, lineBrowserMs };
}

interface Seen extends Pictures, Omit<Opened, "firstPictureMs" | "browserCpuMs"> {
  /** CPU cores used while one dashboard is open. */
  readonly server: number;
  readonly renderer: number;
  readonly browser: number;
}

async function look(window: Window, url: string, tries: number, server: () => Promise<number>): Promise<Seen> {
  const pictures = await picturesOf(window, url, tries);
  let used = new Map<"server" | "renderer" | "browser", number>();
  const last = await openPage(window, url, async () => {
    await sleep(3_000);
    const browser = (): Promise<number> => cpuMsOf(window.pid);
    const renderer = (): Promise<number> =>
      cpuMsOf(window.pid, (args) => args.some((arg) => arg.includes("--type=renderer")));
    used = await coresUsed({ server, renderer, browser }, watchedMs);
  });
  const share = (name: "server" | "renderer" | "browser"): number => used.get(name) ?? Number.NaN;
  return {
    ...last,
    ...pictures,
    server: share("server"),
    renderer: share("renderer"),
    browser: share("browser"),
  };
}

function isSupervisor(args: readonly string[]): boolean {
  return args.some((arg) => arg.endsWith("scripts/start.js"));
}

/** The number of fragments that have a forecast. */
async function forecast(url: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text();
  return Number(
    new RegExp(`^foreshard_forecast_series\\{[^}]*table="${table}"[^}]*\\} (\\d+)$`, "m").exec(text)?.[1] ?? 0,
  );
}

interface Scraped {
  readonly series: number;
  readonly bytes: number;
  readonly tookMs: readonly number[];
  /** Server CPU time per scrape, above its idle usage. */
  readonly cpuMs: number;
}

async function scrape(url: string, server: () => Promise<number>, alone: number): Promise<Scraped> {
  const tookMs: number[] = [];
  let text = "";
  const [cpuBefore, begunMs] = [await server(), performance.now()];
  for (let at = 0; at < scrapes; at++) {
    const beganMs = performance.now();
    text = await (await fetch(`${url}/metrics`)).text();
    tookMs.push(performance.now() - beganMs);
    await sleep(300);
  }
  const series = text.split("\n").filter((line) => line !== "" && !line.startsWith("#")).length;
  const usedMs = (await server()) - cpuBefore - alone * (performance.now() - begunMs);
  return { series, bytes: Buffer.byteLength(text), tookMs, cpuMs: Math.max(0, usedMs / scrapes) };
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)} %`;
}

await runBench(
  {
    name: "bench page",
    description: "Measures the size, load time and CPU cost of the dashboard and metrics with 1,000 fragments.",
    tries: 5,
  },
  page,
);
