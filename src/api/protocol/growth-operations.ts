// Declares the cluster operations that add NATS servers, machines and nodes. See `operations.ts`.

import * as z from "zod";
import { maxLocalNodes } from "../options/declarations.js";
import { at } from "./operation.js";

export const growthOperations = {
  resize: at("supervisor", {
    description: "add or remove nodes on a machine while the cluster runs",
    body: z.strictObject({ nodes: z.int().min(1).max(maxLocalNodes), machine: z.string().max(64).optional() }),
    answer: "{added, removed}",
    audited: ["nodes", "machine"],
  }),
  grow: at("supervisor", {
    description: "grow a cluster on one machine to three NATS servers, or to several machines",
    body: z.strictObject({
      natsServers: z.literal(3).optional(),
      machines: z.string().max(4096).optional(),
      routePort: z.int().min(1).max(65_535).optional(),
      folderKey: z.string().max(64).optional(),
      dryRun: z.boolean().optional(),
    }),
    answer: "{isNeeded, bytes, pauseMs, joinFile?, warnings}",
    audited: ["natsServers", "machines", "dryRun"],
  }),
  cancelGrowth: at("supervisor", {
    description: "abandon a growth that is waiting for its servers",
    command: "grow",
    body: z.strictObject({}),
    answer: "{cancelled}",
    audited: [],
  }),
  growthState: at("supervisor", {
    description: "show the progress of a growth",
    command: "grow",
    body: z.strictObject({}),
    answer: "{phase, detail, pausedMs?}",
  }),
} as const;
