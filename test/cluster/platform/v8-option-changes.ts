// Child process of v8-options.test.ts. Switches each of Foreshard's V8 options to and from its default while the
// optimizing compiler works in the background. V8 aborts the process if a compilation depends on a stable value.

import { execFileSync } from "node:child_process";
import { setFlagsFromString } from "node:v8";
import { v8OptionsFor } from "../../../cluster/platform/v8-options.js";

const help = execFileSync(process.execPath, ["--v8-options"], { encoding: "utf8" });
const defaults = help.match(/(?<=default: )--\S+/g) ?? [];
const nameOf = (option: string): string => option.replace(/^--(no-)?|=.*/g, "");
const conditions = { v8Version: process.versions.v8, memoryMiB: 4096, quotaCores: 0.5 };
const ours = [0, 1].flatMap((cores) => v8OptionsFor({ ...conditions, cores: [cores] }));
ours.push("--optimize-for-size");
const changes = [...defaults.filter((option) => ours.map(nameOf).includes(nameOf(option))), ...ours];

/** A new function with callees of various sizes, which V8 may inline. */
function freshCaller(id: number): (count: number) => number {
  const callees = [2, 8, 10, 12, 14, 24].map((terms) => `(x) => ${`(x ^ ${id % 100}) + `.repeat(terms)}x`);
  return new Function(`const [a, b, c, d, e, f] = [${callees}];
    return (count) => {
      let sum = ${id};
      for (let x = 0; x < count; x++) sum ^= a(x) + b(x) + c(x) + d(x) + e(x) + f(x);
      return sum;
    };`)();
}

for (let id = 0; id < 100; id++) {
  const caller = freshCaller(id);
  for (let round = 0; round < 10; round++)
    for (const change of changes) {
      setFlagsFromString(change);
      caller(50);
    }
}
