// A process that writes to a compacting store and kills itself at a given step. It prints the number of durable commits.

import fs, { writeSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { durably, keyOf, openCompacting } from "./compaction-support.js";

const [dir = "", step] = process.argv.slice(2);
const reach = (name: string): void => void (name === step && process.kill(process.pid, "SIGKILL"));

const { rename } = fs.promises;
fs.promises.rename = async (from, to) => {
  const file = String(to).endsWith("data.mdb") ? "data" : "lock";
  reach(`before renaming the ${file} file`);
  await rename(from, to);
  reach(`after renaming the ${file} file`);
};
syncBuiltinESMExports();

const store = await openCompacting(dir);
for (let commit = 0, concurrent = 0; store.figures().compaction.failed === 0; commit++) {
  // One key that has been copied already, and one that has not.
  await durably(
    store,
    [0x05, 0x50].map((space) => ({ key: keyOf(space, commit), value: Uint8Array.of(commit) })),
  );
  writeSync(1, `${commit + 1}\n`);
  const { isRunning, completed } = store.figures().compaction;
  if (isRunning && ++concurrent === 3) reach("while copying");
  if (completed > 0 && !isRunning) reach("after a write to the new file");
}
process.exit(1);
