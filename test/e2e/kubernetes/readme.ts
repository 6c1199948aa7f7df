// Reads the commands in the chart's README, so that tests run what it documents.

import { fileURLToPath } from "node:url";
import { commandsIn } from "../../project/docs/commands.js";

export const chart = fileURLToPath(new URL("../../../../docs/deploy/kubernetes", import.meta.url));

export function commandsUnder(heading: string): readonly string[] {
  return commandsIn("docs/deploy/kubernetes/README.md", heading);
}
