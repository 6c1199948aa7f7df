// Generates and persists the viewer token (required beyond loopback) and the operator token (required for actions).

import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { writePrivate } from "../nats-server/credentials.js";

const tokenFiles = { viewers: "viewers.json", operator: "operator.json" } as const;

const content = z.object({ token: z.string().min(16) });

/** A token that is `given` applies on every address, so that several machines can share it. */
export async function viewerToken(
  dataDir: string,
  isLoopback: boolean,
  given: string | undefined,
): Promise<Result<string | undefined>> {
  if (given === undefined) return isLoopback ? ok(undefined) : tokenIn(dataDir, "viewers");
  const token = given.trim();
  return /^[\w.~-]{16,256}$/.test(token)
    ? ok(token)
    : fail("CONFIG", "FORESHARD_PAGE_TOKEN must be 16 to 256 letters, digits or _.~-; try: openssl rand -hex 24");
}

export async function tokenIn(dataDir: string, whose: keyof typeof tokenFiles): Promise<Result<string>> {
  const path = join(dataDir, tokenFiles[whose]);
  try {
    const text = await readFile(path, "utf8").catch(() => undefined);
    if (text !== undefined) {
      const held = content.safeParse(valueOfJson(text));
      return held.success
        ? ok(held.data.token)
        : fail("DATA_DIR", `${path} is damaged: remove it to generate a new token`);
    }
    const token = randomBytes(24).toString("base64url");
    await writePrivate(path, `${JSON.stringify({ token })}\n`);
    return ok(token);
  } catch (error) {
    return fail("DATA_DIR", `${path} cannot be written: ${error instanceof Error ? error.message : String(error)}`);
  }
}
