// Defines `foreshard forecast`, for a running cluster or, with --trace, for a recorded trace.

import type { Command } from "commander";
import { withCalendar } from "./calendar-options.js";
import { UsageError } from "./failure.js";
import { type LiveOptions, showForecast } from "./forecast-live.js";
import { forecastTrace, type TraceOptions } from "./forecast-trace.js";
import { acting, withCommon } from "./session.js";
import { repeatsHelp, repeatsOption } from "./trace-file.js";

export function addForecastCommand(program: Command): void {
  withCalendar(withCommon(program.command("forecast").argument("[table[/fragment]]")))
    .description("forecast queries per second for a table, a fragment or, with --trace, a file")
    .option("--group <name>", "only this client group")
    .option("--horizon <which>", "short (minutes) or long (an hour); with --trace a number of steps (12)")
    .option(
      "--trace <file>",
      "a recorded load to forecast without a cluster: CSV or JSON, as monitoring tools export it",
    )
    .option("--series <names>", "with --trace: only these series, comma-separated")
    .option(repeatsOption, `with --trace: ${repeatsHelp}`)
    .option(
      "--origins <file>",
      "CSV trace,series,origin_index,timestamp_iso: the forecast origins (default: the end of each series)",
    )
    .option(
      "--out <file>",
      "output file for per-step quantiles: trace,series,origin_index,step,quantile,value (default: print a table)",
    )
    .option("--max-out <file>", "output file for quantiles of the maximum over the horizon")
    .option("--models <names>", "only these models and bands, such as spar,residual")
    .option("--timing <file>", "output file for the refit and forecast time at each origin, in ms")
    .action(
      acting(async (target: string | undefined, options: LiveOptions & TraceOptions) => {
        if (options.trace !== undefined) {
          if (target !== undefined) throw new UsageError("specify a table, or --trace FILE, not both");
          return forecastTrace(options.trace, options);
        }
        if (target === undefined) throw new UsageError("specify a table such as users or users/64, or --trace FILE");
        if (options.calendar !== undefined || options.timeZone !== undefined)
          throw new UsageError(
            "--calendar and --time-zone need --trace; for a cluster, use: foreshard calendar set FILE",
          );
        return showForecast(target, options);
      }),
    );
}
