// Sets and clears the calendar of special days under load, and checks that the last change survives all faults.

import { isDeepStrictEqual } from "node:util";
import type { CalendarInfo } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import type { Run } from "./run.js";
import { pick } from "./scenario.js";

/** A router answers from its own view, which may lag. */
const viewTimeoutMs = 10_000;

export class CalendarChanges {
  private expected: CalendarInfo | null = null;

  constructor(private readonly run: Run) {}

  async changeRepeatedly(): Promise<void> {
    const { run } = this;
    const random = run.random.fork("calendar");
    for (let round = 0; await run.pause(random, run.env.operatorMs); round++) {
      const timeZone = pick(random, ["UTC", "Europe/Oslo", "America/Santiago"]);
      const days = Array.from({ length: random.below(28) }, (_, at) => ({
        from: `2026-09-${String(at + 1).padStart(2, "0")}`,
        kind: `round ${round}`,
      }));
      const calendar = random.next() < 0.25 ? null : { timeZone, days };
      const startMs = run.now();
      await run.administer(() =>
        calendar === null ? run.db.admin.clearCalendar() : run.db.admin.setCalendar(calendar),
      );
      this.expected = calendar;
      run.overlaps.record(
        "calendar",
        run.tables.map(({ name }) => name),
        run.since(startMs),
      );
    }
  }

  async check(): Promise<void> {
    const { run } = this;
    let shown: CalendarInfo | null = null;
    const isShown = async (): Promise<boolean> => {
      shown = await run.retry(() => run.db.cluster.calendar());
      return isDeepStrictEqual(shown, this.expected);
    };
    run.expect(
      "calendar",
      await until(isShown, viewTimeoutMs, 500),
      () => `the calendar is ${JSON.stringify(shown)}, not ${JSON.stringify(this.expected)}`,
    );
  }
}
