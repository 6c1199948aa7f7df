// Remembers the node count that `foreshard resize` has set. It applies until the option `--nodes` changes.

import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { maxLocalNodes } from "../../src/api/options/declarations.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { writePrivate } from "../nats-server/credentials.js";
import type { StartOptions } from "./options.js";

const schema = z.object({ option: z.int(), nodes: z.int().min(1).max(maxLocalNodes) });
const fileIn = (dataDir: string): string => join(dataDir, "node-count.json");

export async function withStoredNodeCount(dataDir: string, given: StartOptions): Promise<StartOptions> {
  const stored = schema.safeParse(valueOfJson(await readFile(fileIn(dataDir), "utf8").catch(() => ""))).data;
  if (stored?.option === given.nodes && given.mostNodes === undefined)
    return { ...given, nodes: stored.nodes, resizedFrom: stored.option };
  await rm(fileIn(dataDir), { force: true });
  return given;
}

export async function storeNodeCount(dataDir: string, options: StartOptions, nodes: number): Promise<StartOptions> {
  const option = options.resizedFrom ?? options.nodes;
  await writePrivate(fileIn(dataDir), JSON.stringify({ option, nodes }));
  return { ...options, nodes, resizedFrom: option };
}
