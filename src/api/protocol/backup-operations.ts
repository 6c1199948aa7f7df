// Declares the cluster operations through which continuous backups report their progress. See `operations.ts`.

import * as z from "zod";
import { backupName, backupTime, boundedGaps, maxProblemLength } from "../../control/ledger/backup-reports.js";
import { atLeadersAs } from "./operation.js";

const gap = z
  .strictObject({ fromMs: backupTime, toMs: backupTime })
  .refine(({ fromMs, toMs }) => fromMs <= toMs, { error: "a gap must not end before it begins" });

export const backupOperations = {
  // Not audited, because every backup reports several times a minute.
  reportBackup: atLeadersAs({
    description: "record the progress of a continuous backup, or forget that backup",
    body: z
      .strictObject({
        name: backupName,
        /** The latest and the earliest time that can be restored. */
        coveredUntilMs: backupTime.optional(),
        oldestMs: backupTime.optional(),
        /** Periods between those times that cannot be restored. */
        gaps: z.array(gap).optional(),
        problem: z.string().optional(),
        remove: z.boolean().optional(),
      })
      .refine(
        ({ remove, coveredUntilMs, oldestMs }) =>
          [coveredUntilMs, oldestMs].every((timeMs) => (timeMs === undefined) === (remove === true)),
        { path: ["coveredUntilMs"], error: "give either coveredUntilMs and oldestMs, or remove: true" },
      ),
    answer: "{done}",
    leaders: "first",
    asks({ name, remove, coveredUntilMs = 0, oldestMs = 0, gaps = [], problem }) {
      if (remove === true) return { kind: "removeBackup", name };
      const progress = { name, coveredUntilMs, oldestMs, gaps: boundedGaps(gaps) };
      return {
        kind: "reportBackup",
        progress: problem === undefined ? progress : { ...progress, problem: problem.slice(0, maxProblemLength) },
      };
    },
  }),
  backups: atLeadersAs({
    description: "list continuous backups with their last report and their lag",
    body: z.strictObject({}),
    answer: "{backups: [{name, coveredUntilMs, oldestMs, gaps, problem?, reportedAtMs, reportAgeMs, lagMs}]}",
    leaders: "first",
    asks: () => ({ kind: "listBackups" }),
    toReply: (_body, [answer]) => ({ backups: answer?.backups ?? [] }),
  }),
} as const;
