// When the workload's own clients found each table unavailable. Only such an outage explains a gap in a backup.

import { type Interval, overlaps } from "./model.js";
import { tableNames } from "./scenario.js";

const outageCodes: readonly string[] = ["UNAVAILABLE", "DEADLINE_EXCEEDED", "UNKNOWN_OUTCOME"];

export class Outages {
  private readonly byTable = new Map<string, Interval[]>(tableNames.map((name) => [name, []]));

  /** Records a failed request, unless the table itself produced the error. */
  record(tables: readonly { readonly name: string }[], code: string, request: Interval): void {
    if (outageCodes.includes(code)) for (const { name } of tables) this.byTable.get(name)?.push(request);
  }

  /** For a table that the callers do not use, an outage of any of theirs counts. */
  explains(table: string, gap: Interval): boolean {
    return (this.byTable.get(table) ?? [...this.byTable.values()].flat()).some((outage) => overlaps(outage, gap));
  }
}
