// Converts the options of an embedded cluster to start options.
// - The defaults cannot conflict with another cluster: free ports, a new folder, no page.
// - Invalid options give the same error messages as in a normal start.

import { fail, type Result } from "../../src/base/kernel/fault.js";
import { decodeOptions, type StartOptions } from "../supervisor/options.js";
import type { EmbeddedOptions } from "./options.js";

/** Test clusters have few fragments, and each log stream slows start-up. Fixed when the data folder is created. */
const fewLogGroups = 4;

export function startOptionsOf(options: EmbeddedOptions, temporary: string | undefined): Result<StartOptions> {
  const { onNotice: _onNotice, sampleIntervalMs, latencyObjectiveMs, ...rest } = options;
  const given = Object.fromEntries(Object.entries(rest).filter(([, value]) => value !== undefined));
  if ("backup" in given || "backupRetention" in given)
    return fail("CONFIG", "an embedded cluster runs no backup of its own: run foreshard backup --continuous beside it");
  return decodeOptions({
    port: 0,
    page: "off",
    forecasters: 0,
    nodes: 1,
    control: 1,
    logLevel: "warn",
    ...(temporary === undefined ? {} : { durability: "interval", logGroups: fewLogGroups }),
    ...(sampleIntervalMs === undefined ? {} : { sampleInterval: sampleIntervalMs }),
    ...(latencyObjectiveMs === undefined ? {} : { latencyObjective: latencyObjectiveMs }),
    ...given,
    ...(temporary === undefined ? {} : { dataDir: temporary }),
  });
}
