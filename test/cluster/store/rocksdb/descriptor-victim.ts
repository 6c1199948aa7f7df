// Usage: descriptor-victim.js DIR. Gives a store more large replicas than it can open files for, and prints its failure.

import { durably, open, positions, prefixes, rangeOf, replicaWrite, rowsOf } from "./workload.js";

const store = await open(process.argv[2] ?? "", { ownInstanceBytes: 1, maxInstances: positions });
const failed = new Promise<string>((resolve) => store.onFailure(({ message }) => resolve(message)));
const replicas = Array.from({ length: positions }, (_, at) => replicaWrite(at, prefixes[0], rangeOf(at, at + 1), 1));
await durably(store, { writes: rowsOf(0, positions) });
store.commit(replicas, []);
process.stdout.write(await failed, () => process.kill(process.pid, "SIGKILL"));
