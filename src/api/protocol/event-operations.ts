// Declares the operations that announce load and ask whether it fits. See `operations.ts`.

import * as z from "zod";
import { eventShape } from "../../prediction/forecast/event-form.js";
import { at } from "./operation.js";

export const eventOperations = {
  expect: at("router", {
    description: "announce an event, and show whether its load fits and what will be done before it",
    body: eventShape,
    answer: "ExpectedLoad",
    audited: ["tenant", "group", "table", "at", "for", "rate", "factor", "dryRun"],
  }),
  outlook: at("router", {
    description: "show whether the load of an announced event or a profile still fits",
    command: "expect show",
    body: z.strictObject({ name: z.string() }),
    answer: "ExpectedLoad",
  }),
} as const;
