// Finds and damages the files of an instance.

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export function filesIn(folder: string, ending: string): string[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" }).flatMap((name) =>
    name.endsWith(ending) ? [join(folder, name)] : [],
  );
}

export function flip(file: string, at: number): void {
  const bytes = readFileSync(file);
  bytes[at] = (bytes[at] as number) ^ 4;
  writeFileSync(file, bytes);
}

export function instancesIn(dir: string): string[] {
  return readdirSync(join(dir, "rocksdb", "instances")).sort();
}
