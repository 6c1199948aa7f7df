// Entry point of the threads of `ModuleThreads`.

import { move, transferableSymbol, valueSymbol, workerData } from "piscina";
import { loadAddonsThrough } from "../platform/addon-gate.js";
import { load } from "../platform/entry-file.js";

export interface Call {
  readonly module: string;
  readonly name: string;
  readonly input: unknown;
}

/** A result whose buffers move to the caller instead of being copied. */
export interface Transferring {
  readonly transferList: readonly ArrayBuffer[];
}

loadAddonsThrough(workerData);
let loaded: Promise<Record<string, (input: unknown) => unknown>> | undefined;

export default async function run({ module, name, input }: Call): Promise<unknown> {
  loaded ??= load(module) as NonNullable<typeof loaded>;
  const result = (await (await loaded)[name]?.(input)) as Partial<Transferring> | undefined;
  if (result?.transferList === undefined) return result;
  return move({ [transferableSymbol]: result.transferList, [valueSymbol]: result });
}
