// Parses and validates the options of a chaos run.

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { Command } from "commander";
import * as z from "zod";
import { limitedResources, type NodeLimits, nodeLimitsOf, withNodeLimitOptions } from "../live/node-limits.js";
import { currentBuild, scriptOf } from "../upgrade/release.js";
import { allFeatures, type Feature, featuresOf } from "../workload/features.js";
import { catalogue, defaultFaults, faultNames, kindsOf, needsOf } from "./catalogue.js";
import type { FaultKind } from "./fault.js";

export interface ChaosOptions extends NodeLimits {
  readonly durationMs: number;
  readonly seed: number;
  readonly nodes: number;
  readonly natsServers: 1 | 3;
  readonly isolation: "threads" | "processes";
  readonly nodeThreads?: number | undefined;
  readonly clients: number;
  readonly faults: readonly FaultKind[];
  /** Whether fragments are moved continuously. */
  readonly moves: boolean;
  /** Features of the combined workload. */
  readonly features: readonly Feature[];
  readonly history: string | undefined;
  readonly isJson: boolean;
}

export interface LimitsOptions {
  readonly seed: number;
  /** No round starts after this time. Undefined for one pass through all parts, however long that takes. */
  readonly durationMs: number | undefined;
  readonly natsServers: 1 | 3;
  readonly build: string;
  /** Names of workloads and faults. */
  readonly parts: readonly string[];
  readonly isJson: boolean;
}

const whole = (name: string, min: number, max: number) =>
  z.coerce
    .number({ error: `--${name} must be a whole number` })
    .int({ error: `--${name} must be a whole number` })
    .min(min, { error: `--${name} must be at least ${min}` })
    .max(max, { error: `--${name} must be at most ${max}` });

const units: Readonly<Record<string, number>> = { ms: 1, s: 1_000, m: 60_000 };

/** The options that only one profile has. */
const profileOptions = {
  features: [
    ...["nodes", "isolation", "nodeThreads", "clients", "faults", "moves", "features", "history"],
    ...Object.keys(nodeLimitsOf({})),
  ],
  limits: ["build", "parts"],
};

const schema = z.object({
  profile: z.enum(["features", "limits"], { error: "--profile must be features or limits" }),
  build: z
    .string()
    .refine((folder) => existsSync(scriptOf(folder, "start")), {
      error: "--build must be a clone in which npm ci has run",
    })
    .default(currentBuild),
  parts: z
    .string()
    .transform((text) => text.split(","))
    .optional(),
  duration: z
    .string()
    .regex(/^\d+(ms|s|m)$/, { error: "--duration must be a time such as 60s or 5m" })
    .transform((text) => {
      const [, count = "", unit = ""] = /^(\d+)(\D+)$/.exec(text) ?? [];
      return Number(count) * (units[unit] ?? 1);
    })
    .refine((ms) => ms >= 5_000 && ms <= 3_600_000, { error: "--duration must be from 5s to 60m" }),
  seed: whole("seed", 0, 4_294_967_295),
  nodes: whole("nodes", 2, 16),
  natsServers: z
    .enum(["1", "3"], { error: "--nats-servers must be 1 or 3" })
    .transform((text): 1 | 3 => (text === "3" ? 3 : 1))
    .optional(),
  isolation: z.enum(["threads", "processes"], { error: "--isolation must be threads or processes" }),
  nodeThreads: whole("node-threads", 1, 16).optional(),
  clients: whole("clients", 1, 200),
  faults: z.string().transform((text, context) => {
    const kinds = kindsOf(text);
    if (!("unknown" in kinds)) return kinds;
    context.addIssue(
      `unknown fault ${JSON.stringify(kinds.unknown)}; --faults takes a comma-separated list of ${faultNames.join(", ")}`,
    );
    return z.NEVER;
  }),
  moves: z.boolean().default(false),
  features: z
    .string()
    .transform((text) => (text === "all" ? [...allFeatures] : text.split(",")))
    .pipe(z.array(z.enum(allFeatures, { error: `--features must be all, or some of ${allFeatures.join(", ")}` })))
    .optional(),
  history: z.string().optional(),
  json: z.boolean().default(false),
});

/** Returns the options or a validation error. `partNames` are the parts of the limits profile. */
export function readOptions(
  argv: readonly string[],
  partNames: readonly string[],
): ChaosOptions | LimitsOptions | { readonly mistake: string } {
  const command = withNodeLimitOptions(new Command("chaos"))
    .description("Starts a cluster, injects seeded faults under load, and checks every reply.")
    .option("--profile <name>", "features, or limits for extreme values, long outages and lost folders", "features")
    .option(
      "--duration <time>",
      "how long to inject faults; extended up to twice as long until every kind has occurred",
      "60s",
    )
    .option("--seed <number>", "random seed of the workload and the faults", "1")
    .option("--nodes <count>", "number of nodes", "4")
    .option("--isolation <kind>", "run the hosts as processes or as threads", "processes")
    .option("--node-threads <count>", "threads that the nodes share (default: as in foreshard start)")
    .option("--nats-servers <count>", "1 or 3 (default: 1, or 3 where a fault needs them)")
    .option("--clients <count>", "number of closed-loop clients", "12")
    .option("--faults <kinds>", "faults to inject, from the list below", defaultFaults)
    .option("--moves", "move fragments between nodes continuously")
    .option("--features <names>", "features of the combined workload, or all (default: drawn from the seed)")
    .option("--history <file>", "write all operations to this file as JSON lines (docs/internals/testing.md)")
    .option("--build <folder>", "limits: test the servers, command line and library of this built clone")
    .option("--parts <names>", "limits: run only these workloads and faults, from the list below")
    .option("--json", "print the results as JSON")
    .addHelpText("after", `\nFaults:\n${faultLines().join("\n")}\n`)
    .addHelpText(
      "after",
      `Parts of the limits profile, which runs each once unless --duration is given:\n  ${partNames.join(", ")}\n`,
    )
    .allowExcessArguments(false)
    .parse([...argv]);
  const found = schema.safeParse(command.opts());
  if (!found.success) return { mistake: found.error.issues.map(({ message }) => message).join("; ") };
  const {
    duration,
    json,
    history,
    faults,
    natsServers,
    features,
    profile,
    build,
    parts = partNames,
    ...rest
  } = found.data;
  const isGiven = (name: string): boolean => command.getOptionValueSource(name) === "cli";
  const other = profile === "limits" ? "features" : "limits";
  const misplaced = command.options.find((option) =>
    profileOptions[other].filter(isGiven).includes(option.attributeName()),
  );
  if (misplaced !== undefined) return { mistake: `${misplaced.long} needs --profile ${other}` };
  if (profile === "limits") {
    if (!parts.every((name) => partNames.includes(name)))
      return { mistake: `--parts must be some of ${partNames.join(", ")}` };
    const durationMs = isGiven("duration") ? duration : undefined;
    return { seed: rest.seed, durationMs, natsServers: natsServers ?? 1, build: resolve(build), parts, isJson: json };
  }
  if (rest.isolation === "threads" && limitedResources(command.opts()).length > 0)
    return { mistake: "limits of the nodes apply to processes: omit --isolation threads" };
  if (rest.isolation === "processes" && rest.nodeThreads !== undefined)
    return { mistake: "--node-threads needs --isolation threads" };
  const needsThree = faults.filter(({ needs }) => needs.includes("threeServers"));
  if (natsServers === 1 && needsThree.length > 0) {
    const names = needsThree.map(({ name }) => name).join(", ");
    return { mistake: `--faults ${names} need three nats-servers: omit --nats-servers or set it to 3` };
  }
  return {
    ...rest,
    ...nodeLimitsOf(command.opts()),
    natsServers: natsServers ?? (needsOf(faults).has("threeServers") ? 3 : 1),
    durationMs: duration,
    faults,
    features: [...new Set([...(features ?? featuresOf(rest.seed)), "faults" as const])],
    isJson: json,
    history,
  };
}

function faultLines(): string[] {
  const groups = [...new Set(catalogue.flatMap((kind) => kind.groups))];
  const members = (group: string): string =>
    catalogue
      .filter((kind) => kind.groups.includes(group))
      .map(({ name }) => name)
      .join(", ");
  const alone = catalogue.filter((kind) => kind.groups.length === 0).map(({ name }) => name);
  return [
    "  all          everything",
    ...groups.map((group) => `  ${group.padEnd(12)} ${members(group)}`),
    `  ${"alone".padEnd(12)} ${alone.join(", ")}`,
  ];
}
