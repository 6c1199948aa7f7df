// Formats the results of a comparison for the terminal.

import { median } from "../live/figures.js";
import { count, originText, table } from "./markdown.js";
import { isCompared } from "./names.js";
import { failedRequests, type Phase, type Results, type Settings, type SystemResult } from "./results.js";

type Figure = readonly [label: string, phase: string, field: keyof Phase];

export function reportOf(results: Results): string {
  const { systems, settings } = results;
  const skipped = [
    settings.settleSeconds === 0 && "settling",
    settings.idleSeconds === 0 && "idle",
    ...(settings.clients === 0 ? ["separate get", "separate put"] : []),
  ];
  const figures = figuresOf(settings).filter(([, phase]) => !skipped.includes(phase));
  const setups = systems.map(({ name, setup, syncedCopies, reads }) => [name, setup, String(syncedCopies), reads]);
  const values = figures.map((figure) => [figure[0], ...systems.map((system) => summary(valuesOf(system, figure)))]);
  const failures = ["failed requests", ...systems.map((system) => String(failedRequests(system)))];
  return [
    caption(results),
    table(["system", "setup", "copies synced before the reply", "reads"], setups),
    table(["", ...systems.map(({ name }) => name)], [...values, failures]),
    ...systems.flatMap((system) => ratioTable(system, systems, figures) ?? []),
  ].join("\n\n");
}

function caption(results: Results): string {
  const { rounds, rows, valueBytes, callers } = results.settings;
  return [
    originText(results),
    `${count(rows)} rows of ${count(valueBytes)} bytes. Fixed rates are 80 % gets and 20 % puts;`,
    `peaks use ${callers} callers on one client.`,
    rounds === 1 ? "One round." : `Medians and ranges of ${rounds} rounds; ratios are computed within each round.`,
  ].join(" ");
}

function figuresOf({ rates, clients, settleSeconds, idleSeconds }: Settings): readonly Figure[] {
  return [
    [`first ${settleSeconds} s after load: server cores`, "settling", "serverCores"],
    [`idle, next ${idleSeconds} s: server cores`, "idle", "serverCores"],
    ...rates.flatMap((rate): Figure[] => [
      [`${count(rate)}/s: server cores`, `mixed ${rate}`, "serverCores"],
      [`${count(rate)}/s: client cores`, `mixed ${rate}`, "clientCores"],
      [`${count(rate)}/s: p50 ms`, `mixed ${rate}`, "p50Ms"],
      [`${count(rate)}/s: p99 ms`, `mixed ${rate}`, "p99Ms"],
    ]),
    ["one caller: get, p50 ms", "single get", "p50Ms"],
    ["one caller: put, p50 ms", "single put", "p50Ms"],
    ["peak gets/s", "peak get", "perSecond"],
    ["peak gets: client cores", "peak get", "clientCores"],
    ["peak puts/s", "peak put", "perSecond"],
    [`${clients} clients: gets/s`, "separate get", "perSecond"],
    [`${clients} clients: gets: client cores`, "separate get", "clientCores"],
    [`${clients} clients: puts/s`, "separate put", "perSecond"],
  ];
}

function valuesOf({ rounds }: SystemResult, [, phase, field]: Figure): number[] {
  return rounds.map((round) => round[phase]?.[field] ?? Number.NaN);
}

function ratioTable(
  system: SystemResult,
  all: readonly SystemResult[],
  figures: readonly Figure[],
): string | undefined {
  const baselines = all.filter(({ name }) => isCompared(system.name, name));
  if (baselines.length === 0) return undefined;
  const ratio = (baseline: SystemResult, figure: Figure): string => {
    const divisors = valuesOf(baseline, figure);
    return summary(valuesOf(system, figure).map((value, round) => value / (divisors[round] ?? Number.NaN)));
  };
  const names = baselines.map(({ name, syncedCopies }) =>
    syncedCopies === system.syncedCopies ? name : `${name} (more durable)`,
  );
  const rows = figures
    .filter(([, , field]) => field !== "clientCores")
    .map((figure) => [figure[0], ...baselines.map((baseline) => ratio(baseline, figure))]);
  return table([`${system.name}, divided by`, ...names], rows);
}

/** The median and the range, or a dash if any round has no value. */
function summary(values: readonly number[]): string {
  const middle = median(values);
  if (middle === undefined || !values.every(Number.isFinite)) return "-";
  const decimals = [100, 10, 0.1].filter((bound) => middle < bound).length;
  const text = (value: number): string => (decimals === 0 ? count(value) : value.toFixed(decimals));
  if (values.length === 1) return text(middle);
  return `${text(middle)} (${text(Math.min(...values))}–${text(Math.max(...values))})`;
}
