// Usage: store-victim.js DIR SEED. Continues the workload in DIR, which must exist, until it is killed, and prints each durable commit.

import { writeSync } from "node:fs";
import { seededRandom } from "../../../../src/base/kernel/random.js";
import { advance, counterKey, openConverting, Workload } from "./workload.js";

const [dir = "", seed] = process.argv.slice(2);
const store = await openConverting(dir, () => undefined);
store.store.allowConversion?.();
const workload = new Workload(Number(seed));
const made = Number(Buffer.from(store.store.get(counterKey) ?? []).toString());
while (workload.commits < made) workload.next();
for (const random = seededRandom(made); ;) {
  await advance(store, workload, random);
  const { commits } = workload;
  store.commit([], [], (why) => why === undefined && writeSync(1, `${commits}\n`));
}
