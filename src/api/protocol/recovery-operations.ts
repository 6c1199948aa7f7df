// Declares the cluster operations that show and complete the recovery of a lost ledger. See `operations.ts`.

import * as z from "zod";
import { atLeaders } from "./operation.js";

export const recoveryOperations = {
  recovery: atLeaders({
    description: "show whether the cluster's metadata must be recovered, what the nodes hold, and what may be lost",
    body: z.strictObject({}),
    answer: "{partitions: [{partition, state, cause, source, tables, nodes, risks, remedy}]}",
    leaders: "all",
    toReply: (_body, answers) => ({
      partitions: answers.flatMap(({ recovery }) => recovery ?? []).sort((a, b) => a.partition - b.partition),
    }),
  }),
  recover: atLeaders({
    description: "rebuild the cluster's metadata after the NATS data was lost or rolled back",
    body: z.strictObject({ from: z.enum(["nodes", "ledger"]) }),
    answer: "{done}",
    audited: ["from"],
    leaders: "all",
  }),
} as const;
