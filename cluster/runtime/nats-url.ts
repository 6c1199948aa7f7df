// Parses NATS URLs with optional credentials. Error messages omit the password.

import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { type NatsAddress, withoutPassword } from "./nats-address.js";

const example = "nats://user:password@host:4222";

/** Parses `nats://user:password@host:port` or a comma-separated list; any entry may carry the credentials. */
export function addressOfUrl(text: string): Result<NatsAddress> {
  const servers: string[] = [];
  let who: { readonly user?: string; readonly pass?: string } = {};
  let isTls = false;
  for (const part of text.split(",")) {
    const word = unquoted(part);
    const url = urlOf(word);
    if (url === undefined) return fail("CONFIG", mistakeIn(word));
    servers.push(`${url.hostname}:${url.port === "" ? "4222" : url.port}`);
    isTls ||= url.protocol === "tls:";
    if (url.username !== "") who = { user: decoded(url.username), pass: decoded(url.password) };
  }
  return ok({ servers, inboxPrefix: "_INBOX", ...who, ...(isTls ? { tls: {} } : {}) });
}

/** Strips the quotes and whitespace that environment files may leave in a value. */
function unquoted(text: string): string {
  return text.trim().replace(/^(["'])(.*)\1$/, "$2");
}

function urlOf(word: string): URL | undefined {
  const full = /^[a-z]+:\/\//i.test(word) ? word : `nats://${word}`;
  if (!URL.canParse(full)) return undefined;
  const url = new URL(full);
  return url.hostname === "" || !["nats:", "tls:"].includes(url.protocol) ? undefined : url;
}

/** Percent-decodes the text, or returns it unchanged if it contains a literal %. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function mistakeIn(word: string): string {
  if (word === "") return `the cluster address is empty: expected ${example}`;
  if (/^(?:https?|wss?):/i.test(word))
    return `${JSON.stringify(shown(word))} is a web address, not a NATS address: expected ${example}`;
  const hint = word.includes("@") ? "; in a password write / as %2F, # as %23, ? as %3F and @ as %40" : "";
  return `${JSON.stringify(shown(word))} is not a NATS address: expected ${example}${hint}`;
}

function shown(word: string): string {
  return withoutPassword(word).slice(0, 200);
}
