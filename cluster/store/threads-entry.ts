// Entry point of the threads of `ModuleThreads`.

import { workerData } from "piscina";
import { loadAddonsThrough } from "../platform/addon-gate.js";
import { load } from "../platform/entry-file.js";

export interface Call {
  readonly module: string;
  readonly name: string;
  readonly input: unknown;
}

loadAddonsThrough(workerData);
let loaded: Promise<Record<string, (input: unknown) => unknown>> | undefined;

export default async function run({ module, name, input }: Call): Promise<unknown> {
  loaded ??= load(module) as NonNullable<typeof loaded>;
  return (await loaded)[name]?.(input);
}
