// Reads the commands in the chart's README, so that tests run what it documents.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

export const chart = fileURLToPath(new URL("../../../../docs/deploy/kubernetes", import.meta.url));

/** The lines of the shell blocks between a heading and the next one. */
export function commandsUnder(heading: string): readonly string[] {
  const sections = readFileSync(join(chart, "README.md"), "utf8").split(/^#+ /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? assert.fail(`no heading ${heading}`);
  const blocks = [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, block = ""]) => block.trim());
  assert.ok(blocks.length > 0, `no commands under ${heading}`);
  return blocks.flatMap((block) => block.split(/\n */));
}
