// Reads NATS credentials from a `.creds` file, JSON with user and password, or the URL that `user add` prints.
// Error messages never quote the file.

import * as z from "zod";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { isFields } from "../../src/base/kernel/fields.js";
import { readJson } from "../../src/base/text/json.js";
import { readWholeText } from "../platform/text-file.js";
import { addressOfUrl } from "./nats-url.js";

const words = (what: string) =>
  z
    .string({
      error: ({ input }) => (input === undefined ? `${what} is missing` : `${what} must be a string in double quotes`),
    })
    .min(1, { error: `${what} is empty` });
const login = z.preprocess(
  (value) => {
    if (!isFields(value)) return {};
    const { username, password, ...rest } = value;
    return { user: username, pass: password, ...rest };
  },
  z.object({ user: words("user"), pass: words("pass"), inboxPrefix: z.string().optional() }),
);
export type Login = z.output<typeof login>;

/** Roles that may have their own login in addition to the default one. */
const roles = ["client", "keeper", "node", "router", "control", "forecaster", "publisher"] as const;
export type Logins = Login & { readonly [R in (typeof roles)[number]]?: Login };

export type Credentials =
  /** The text of a NATS credentials file. */
  { readonly kind: "text"; readonly text: string } | { readonly kind: "logins"; readonly logins: Logins };

export async function readCredentials(path: string): Promise<Result<Credentials>> {
  const text = await readWholeText(path);
  if (!text.ok) return fail(text.fault.code, `the credentials file ${text.fault.message}`);
  const read = credentialsIn(text.value.trim());
  return read.ok ? read : fail("CONFIG", `the credentials file ${path}: ${read.fault.message}`);
}

function credentialsIn(text: string): Result<Credentials> {
  // The NATS client finds a block only if a line feed follows it.
  if (text.includes("BEGIN NATS USER JWT")) return ok({ kind: "text", text: `${text.replaceAll("\r\n", "\n")}\n` });
  if (text.startsWith("{")) return loginsIn(text);
  const address = /^(?:nats|tls):\/\/.+@\S+$/.test(text) ? addressOfUrl(text) : undefined;
  if (address?.ok === true && address.value.user !== undefined)
    return ok({ kind: "logins", logins: { user: address.value.user, pass: address.value.pass ?? "" } });
  return fail("CONFIG", 'it is neither a NATS credentials file nor JSON with {"user": …, "pass": …}');
}

function loginsIn(text: string): Result<Credentials> {
  const json = readJson(text);
  if (!json.ok) return fail("CONFIG", json.why);
  const own = loginOf(json.value, "");
  if (!own.ok) return own;
  const logins: { [R in (typeof roles)[number]]?: Login } = {};
  for (const role of roles) {
    const given = isFields(json.value) ? json.value[role] : undefined;
    if (given === undefined) continue;
    const one = loginOf(given, `${role}: `);
    if (!one.ok) return one;
    logins[role] = one.value;
  }
  return ok({ kind: "logins", logins: { ...own.value, ...logins } });
}

function loginOf(value: unknown, where: string): Result<Login> {
  const found = login.safeParse(value);
  return found.success ? ok(found.data) : fail("CONFIG", `${where}${found.error.issues[0]?.message ?? ""}`);
}
