// The file with which a machine joins: the cluster's identity, its servers and its internal passwords.

import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import { reservedUsers } from "../../../src/base/names/users.js";
import { readJson } from "../../../src/base/text/json.js";
import { type Parsed, parsed, parseError } from "../../../src/base/text/parsed.js";
import { userCredentials } from "../../nats-server/credentials.js";
import { layoutSchema, networkSchema } from "../../nats-server/layout.js";

const schema = z.object({
  clusterId: z.string(),
  logGroups: z.int().min(1),
  controlPartitions: z.int().min(1),
  layoutId: layoutSchema.shape.id,
  network: networkSchema,
  /** Every server needs the same TLS mode, and the same users in its start options. */
  hasTls: z.boolean(),
  users: z.array(z.string()),
  credentials: z.record(z.enum(reservedUsers), userCredentials),
});
export type JoinFile = Readonly<z.output<typeof schema>>;

export function joinFileIn(dataDir: string): string {
  return join(dataDir, "join.json");
}

export async function readJoinFile(path: string): Promise<Result<JoinFile>> {
  const text = await readFile(path, "utf8").catch(() => undefined);
  const remedy = "copy join.json from the data folder of a machine of the cluster";
  if (text === undefined) return fail("CONFIG", `${path} cannot be read: ${remedy}`);
  const found = decodeJoinFile(text);
  return found.ok ? ok(found.value) : fail("CONFIG", `${path} is not a join file (${found.why}): ${remedy}`);
}

/** An error names the place, and never quotes a password. */
function decodeJoinFile(text: string): Parsed<JoinFile> {
  const json = readJson(text);
  if (!json.ok) return json;
  const found = schema.safeParse(json.value, { reportInput: true });
  if (found.success) return parsed(found.data);
  const [issue] = found.error.issues;
  const place = z.core.toDotPath(issue?.path ?? []) || "its content";
  return parseError(issue?.input === undefined ? `${place} is missing` : `${place}: ${issue.message}`);
}

/** Proves access to a data folder. Undefined if it has no credentials, or they cannot be read. */
export function folderKeyOf(dataDir: string): Promise<string | undefined> {
  return readFile(join(dataDir, "credentials.json")).then(
    (bytes) => createHash("sha256").update(bytes).digest("hex"),
    () => undefined,
  );
}
