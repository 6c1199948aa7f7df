#!/usr/bin/env node

// Measures how fast an empty node joins a loaded cluster, and how much a drained node receives when it returns. Exits
// with 0 only if both requirements are met.

import { Command } from "commander";
import { JoinTrial, type Share } from "../join/trial.js";
import { wholeNumber } from "../live/arguments.js";
import { type Cleanup, runTrial } from "../live/cleanup.js";
import { type CheckedLine, printChecked, printProgress } from "../live/figures.js";
import { reportingSteal } from "../live/steal.js";
import { summarize } from "../load/statistics.js";
import { mixed } from "../load/workloads.js";

interface Options {
  readonly rows: number;
  readonly fragments: number;
  readonly rate: number;
  readonly json?: true;
}

const options = new Command("check join")
  .description("Checks the time that a fourth node needs to join, and the bytes that it receives when it returns.")
  .option("--rows <count>", "rows of 1,000 bytes", wholeNumber, 400_000)
  .option("--fragments <count>", "fragments of the table", wholeNumber, 16)
  .option("--rate <requests>", "requests per second during the join, a fifth of them puts", wholeNumber, 1000)
  .option("--json", "print the measurements as JSON")
  .parse()
  .opts<Options>();

const maxJoinSeconds = 25;
const changedShare = 0.01;
const maxReceivedShare = 0.05;
const targetMBPerSecond = 50;
const warmUpSeconds = 8;
const steadySeconds = 8;

function shareText({ replicas, primaries }: Share): string {
  return `${replicas} replicas and ${primaries} primaries`;
}

async function checkJoin(trial: JoinTrial): Promise<{ readonly line: CheckedLine; readonly facts: object }> {
  const load = await trial.generator();
  const run = (seconds: number) => load.run(mixed, { rate: options.rate, seconds });
  await run(warmUpSeconds);
  const before = summarize(await run(steadySeconds));
  const [seconds, joined] = await load.during(mixed, { rate: options.rate }, () => reportingSteal(() => trial.join()));
  const during = summarize(seconds);
  const rate = joined.heldBytes / 1e6 / joined.seconds;
  const verdict = (isMet: boolean): string => (isMet ? "met" : "missed");
  printProgress(`median seconds per phase: ${await trial.phaseTimes()}`);
  printProgress(`target of ${targetMBPerSecond} MB/s: ${verdict(rate >= targetMBPerSecond)}`);
  printProgress(`target of p99 within twice its steady value: ${verdict(during.p99Ms <= 2 * before.p99Ms)}`);
  const measured =
    `${shareText(joined.held)} (share: ${shareText(trial.share)}) in ${joined.seconds.toFixed(1)} s, ` +
    `${rate.toFixed(1)} MB/s\np99 ${before.p99Ms.toFixed(0)} ms before and ${during.p99Ms.toFixed(0)} ms during, ` +
    `${during.failed} failed requests`;
  const passed = joined.hasShare && joined.seconds <= maxJoinSeconds && during.failed === 0;
  return {
    line: [`a fourth node has its share within ${maxJoinSeconds} s`, measured, passed],
    facts: { ...joined, before, during },
  };
}

async function checkReturn(trial: JoinTrial): Promise<{ readonly line: CheckedLine; readonly facts: object }> {
  const parked = await trial.fragments();
  await trial.drain();
  await trial.changeRows(changedShare);
  await trial.restart();
  const joined = await trial.join();
  const others = (await trial.fragments()).filter((id) => !parked.includes(id));
  printProgress(`${others.length} of the node's replicas were not parked`);
  const share = joined.receivedBytes / joined.heldBytes;
  const measured =
    `${(joined.receivedBytes / 1e6).toFixed(1)} of ${(joined.heldBytes / 1e6).toFixed(1)} MB ` +
    `(${(share * 100).toFixed(1)} %)\n${shareText(joined.held)} in ${joined.seconds.toFixed(1)} s`;
  const what = `a returning node with ${changedShare * 100} % of rows changed\nreceives under ${maxReceivedShare * 100} % of its bytes`;
  return { line: [what, measured, joined.hasShare && share < maxReceivedShare], facts: joined };
}

async function check(cleanup: Cleanup): Promise<boolean> {
  printProgress(`loading ${options.rows} rows`);
  const trial = await JoinTrial.start(cleanup, options);
  printProgress("joining");
  const join = await checkJoin(trial);
  printProgress("draining and returning");
  const back = await checkReturn(trial);
  for (const incident of await trial.incidents()) printProgress(`incident: ${incident}`);
  return printChecked(options.json === true, [join.line, back.line], { options, join: join.facts, return: back.facts });
}

await runTrial(check);
