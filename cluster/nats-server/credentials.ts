// Generates and stores the users and passwords of the managed NATS servers.
// - The file is created with mode 0600.
// - Passwords persist across restarts, so client credentials stay valid.
// - Users missing from an older version's file are generated.

import { createHmac, randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { monitorUser, publisherUser, reservedUsers } from "../../src/base/names/users.js";
import { replaceFile } from "../platform/durable-file.js";

export const userCredentials = z.object({
  user: z.string().min(1),
  pass: z.string().min(1),
  inboxPrefix: z.string().min(1),
});
export type UserCredentials = Readonly<z.infer<typeof userCredentials>>;

/** The built-in users: one per actor kind, `keeper` for the supervisor, and `core` for direct maintenance. */
export type Credentials = { readonly [U in (typeof reservedUsers)[number]]: UserCredentials };

const schema = z.partialRecord(z.enum(reservedUsers), userCredentials);
/** Users that exist in every version. */
const oldest = ["core", "client", "sys", "route"] as const;

export async function loadCredentials(dataDir: string): Promise<Result<Credentials>> {
  const path = join(dataDir, "credentials.json");
  const text = await readFile(path, "utf8").catch(() => undefined);
  if (text === undefined) return complete(path, {});
  const found = schema.safeParse(valueOfJson(text));
  if (found.success && oldest.every((name) => found.data[name] !== undefined)) return complete(path, found.data);
  return fail("DATA_DIR", `${path} is damaged: restore it from a copy, or delete it to generate new passwords`);
}

/** Generates and saves any missing users. */
async function complete(path: string, held: Partial<Credentials>): Promise<Result<Credentials>> {
  const all = generateCredentials(held);
  if (reservedUsers.every((name) => held[name] !== undefined)) return ok(all);
  try {
    await writePrivate(path, `${JSON.stringify(all, null, 2)}\n`);
    return ok(all);
  } catch (error) {
    return fail("DATA_DIR", `${path} cannot be written: ${error instanceof Error ? error.message : String(error)}`);
  }
}

/** Generates a password for each user that `held` lacks. */
export function generateCredentials(held: Partial<Credentials> = {}): Credentials {
  const of = (name: keyof Credentials): UserCredentials => held[name] ?? draw(name);
  return {
    core: of("core"),
    keeper: of("keeper"),
    node: of("node"),
    router: of("router"),
    control: of("control"),
    forecaster: of("forecaster"),
    client: of("client"),
    sys: of("sys"),
    route: of("route"),
  };
}

/** Derived from the `core` password, because 0.1 hosts read the same file and do not know this user. */
export function publisherOf({ core }: Credentials): UserCredentials {
  return derivedUser(publisherUser, core.pass);
}

/** Derived from the `keeper` password, so that the credentials files of earlier releases suffice. */
export function monitorOf(keeperPass: string): UserCredentials {
  return derivedUser(monitorUser, keeperPass);
}

function derivedUser(user: string, secret: string): UserCredentials {
  const pass = createHmac("sha256", secret).update(user).digest("base64url").slice(0, 24);
  return { user, pass, inboxPrefix: `_INBOX_${user}` };
}

export function generatePassword(): string {
  return randomBytes(18).toString("base64url");
}

function draw(name: string): UserCredentials {
  return { user: name, pass: generatePassword(), inboxPrefix: `_INBOX_${name}` };
}

/** Writes a file atomically and durably, readable only by its owner. */
export function writePrivate(path: string, text: string): Promise<void> {
  return replaceFile(path, text, { draft: `${path}.${process.pid}.new`, mode: 0o600 });
}
