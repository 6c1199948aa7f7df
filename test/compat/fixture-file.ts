// Reads and writes test/compat/fixtures/VERSION/bytes.json: every example as that version encoded it, in base64.

import { mkdir, readFile, writeFile } from "node:fs/promises";
import { fileURLToPath } from "node:url";
import * as z from "zod";
import { controlExamples } from "./control-examples.js";
import type { Example } from "./example.js";
import { execExamples } from "./exec-examples.js";
import { ledgerExamples } from "./ledger-examples.js";
import { newsExamples } from "./news-examples.js";
import { storedExamples } from "./stored-examples.js";

/** The current minor version. Encodings must not change within a minor version. */
export const writtenVersion = "0.5";

export const examples: readonly Example[] = [
  ...execExamples,
  ...controlExamples,
  ...newsExamples,
  ...ledgerExamples,
  ...storedExamples,
];

const kept = z.array(z.strictObject({ name: z.string(), meaning: z.string(), base64: z.base64() }));
export type Fixture = z.infer<typeof kept>;

function fileOf(version: string): string {
  return fileURLToPath(new URL(`../../../test/compat/fixtures/${version}/bytes.json`, import.meta.url));
}

export async function readFixture(version: string): Promise<Fixture> {
  return kept.parse(JSON.parse(await readFile(fileOf(version), "utf8")));
}

/** Never overwrites an existing fixture. */
export async function writeFixture(version: string): Promise<string> {
  const lines: Fixture = examples.map(({ name, meaning, encode }) => ({
    ...{ name, meaning },
    base64: Buffer.from(encode()).toString("base64"),
  }));
  const file = fileOf(version);
  await mkdir(fileURLToPath(new URL(".", `file://${file}`)), { recursive: true });
  await writeFile(file, `${JSON.stringify(lines, null, 2)}\n`, { flag: "wx" });
  return file;
}
