// The file with which a machine joins: the cluster's identity, its servers and its internal passwords.

import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { fail, ok, type Result } from "../../../src/kernel/fault.js";
import { valueOfJson } from "../../../src/kernel/json-text.js";
import { reservedUsers } from "../../../src/names/users.js";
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
  const found = schema.safeParse(valueOfJson(text ?? ""));
  if (found.success) return ok(found.data);
  const why = text === undefined ? "cannot be read" : "is not a join file";
  return fail("CONFIG", `${path} ${why}: copy join.json from the data folder of a machine of the cluster`);
}

/** Proves access to a data folder. Undefined if it has no credentials, or they cannot be read. */
export function folderKeyOf(dataDir: string): Promise<string | undefined> {
  return readFile(join(dataDir, "credentials.json")).then(
    (bytes) => createHash("sha256").update(bytes).digest("hex"),
    () => undefined,
  );
}
