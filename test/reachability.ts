// Checks whether the code under test still refers to an object.

import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Returns the indexes of the references that survive a full garbage collection. */
export async function reachable(references: readonly WeakRef<object>[]): Promise<number[]> {
  // A weak reference keeps its target until the task that created it has ended.
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc()");
  setFlagsFromString("--no-expose-gc");
  return references.flatMap((reference, index) => (reference.deref() === undefined ? [] : [index]));
}
