// Converts a client's forecast request to a query for a forecaster, resolving the table name to fragments.

import type { ForecastQuery } from "../../src/api/protocol/forecast.js";
import type { BodyOf } from "../../src/api/protocol/operations.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { unknownTable } from "./errors.js";
import type { Locations } from "./locations.js";

export function forecastQuery(
  locations: Locations,
  { table: name, fragment, group, horizon, skip }: BodyOf<"forecast">,
): Result<ForecastQuery> {
  const table = locations.table(name);
  if (table === undefined) return { ok: false, fault: unknownTable(name) };
  const fragments = locations.fragmentsIn(table, new Uint8Array(0), undefined).map(({ id }) => id);
  const wanted = fragment === undefined || fragment === null ? fragments : fragments.filter((id) => id === fragment);
  if (wanted.length === 0)
    return fail(
      "UNKNOWN_FRAGMENT",
      `table ${name} has no fragment ${JSON.stringify(fragment)}; it has ${fragments.slice(0, 8).join(", ")}${fragments.length > 8 ? ", …" : ""}`,
    );
  return ok({ table: name, fragments: wanted, group: group ?? undefined, horizon, skip });
}
