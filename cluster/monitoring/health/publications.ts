// Health checks of tables that publish their changes.

import * as z from "zod";
import { thresholds } from "../tuning.js";
import type { Check } from "./checks.js";

export const publicationHealth = z.object({
  table: z.string(),
  why: z.string().optional(),
  lagMs: z.number().optional(),
  pastTruncated: z.boolean().optional(),
});
export type PublicationHealth = z.output<typeof publicationHealth>;

const name = "changes";

/** `publications` is undefined if no supervisor answered. */
export function publicationChecks(publications: readonly PublicationHealth[] | undefined): Check[] {
  if (publications === undefined)
    return [{ name, state: "unknown", found: "publications could not be listed", remedy: "" }];
  const problems = publications.flatMap(problemsOf);
  if (problems.length > 0 || publications.length === 0) return problems;
  return [{ name, state: "well", found: "all publications are up to date", remedy: "" }];
}

function problemsOf({ table, why, lagMs = 0, pastTruncated }: PublicationHealth): Check[] {
  if (why !== undefined) {
    const remedy = `it resumes when the cause is fixed; foreshard changes stop ${table} removes it`;
    return [
      {
        name,
        state: lagMs > thresholds.maxPublicationLagMs ? "wrong" : "warning",
        found: `the publication of ${table} is stuck: ${why}`,
        remedy,
      },
    ];
  }
  if (lagMs > thresholds.maxPublicationLagMs) {
    const found = `the publication of ${table} has been behind for ${Math.round(lagMs / 1000)} s`;
    return [
      { name, state: "warning", found, remedy: "if it does not catch up, write less or publish without --before" },
    ];
  }
  if (pastTruncated !== true) return [];
  const found = `the rows of ${table} did not fit into its stream, so new readers miss some`;
  return [{ name, state: "warning", found, remedy: "stop the publication and start it with a larger --max-bytes" }];
}
