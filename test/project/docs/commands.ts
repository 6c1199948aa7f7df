// Reads and runs the commands of the manual, so that tests do what it documents.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { currentBuild, scriptOf } from "../../../tools/lab/upgrade/release.js";
import { pageText } from "./pages.js";

/** The lines of the shell blocks between a heading and the next one. */
export function commandsIn(page: string, heading: string): readonly string[] {
  const sections = pageText(page).split(/^#+ /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? assert.fail(`no heading ${heading}`);
  const blocks = [...section.matchAll(/```sh\n(.*?)```/gs)].map(([, block = ""]) => block.trim());
  assert.ok(blocks.length > 0, `no commands under ${heading}`);
  return blocks.flatMap((block) => block.split(/\n */));
}

export interface Ran {
  readonly hasPassed: boolean;
  /** Standard output, followed by standard error. */
  readonly text: string;
}

/** Runs a line in a shell, with this build's `foreshard`. Without `url`, that finds the cluster in `cwd`/data. */
export function runLine(line: string, cwd: string, url = ""): Promise<Ran> {
  const script = line.replace(/^(npx )?foreshard /, `"${process.execPath}" "${scriptOf(currentBuild, "foreshard")}" `);
  const options = { cwd, env: { ...process.env, FORESHARD_URL: url } };
  return new Promise((resolve) =>
    execFile("bash", ["-o", "pipefail", "-c", script], options, (error, stdout, stderr) =>
      resolve({ hasPassed: error === null, text: stdout + stderr }),
    ),
  );
}
