// Finds and damages the files of an instance.

import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export function filesIn(folder: string, ending: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" }).flatMap((name) =>
    name.endsWith(ending) ? [join(folder, name)] : [],
  );
}

/** A small file may hold only the position of its instance. */
export function largestFileIn(folder: string, ending: string): string {
  return filesIn(folder, ending).sort((a, b) => statSync(b).size - statSync(a).size)[0] ?? "";
}

export function flip(file: string, at: number): void {
  const bytes = readFileSync(file);
  bytes[at] = (bytes[at] as number) ^ 4;
  // A store may be reading the file, so it is not truncated.
  writeFileSync(file, bytes, { flag: "r+" });
}

export function instancesIn(dir: string): string[] {
  return readdirSync(join(dir, "rocksdb", "instances")).sort();
}
