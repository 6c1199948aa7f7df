// Answers the NATS server's auth callout, which it sends for every login that its configuration does not accept.
// - NATS gives each request to one supervisor, which claims it. If that one is frozen or cut off, another takes over.
// - Only a server can publish on the callout subject, so the signature of its request is not verified.

import { sign } from "node:crypto";
import type { KeyPair } from "@nats-io/jwt";
import type { Msg } from "nats";
import { fieldsOf } from "../../src/base/kernel/fields.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { authCallout, type Permissions } from "../nats-server/roles.js";
import { issuerOf } from "../nats-server/tenant-keys.js";
import type { Log } from "../platform/log.js";
import { type Connection, loginTimeoutMs } from "../runtime/connection.js";

export interface Admission extends Permissions {
  readonly account: string;
  /** The connection's user name from now on. */
  readonly name: string;
  /** The server closes the connection at this time. */
  readonly expiresAtMs?: number;
}

export interface Login {
  readonly user: string;
  readonly pass: string;
  /** The server rejects the login at this `performance.now()`. */
  readonly deadlineMs: number;
  /** A string rejects the login, and appears in the server's log. */
  answer(verdict: Admission | string): Promise<void>;
}

const takeOverMs = 200;

/** Returns a function that stops answering. */
export function serveCallout(
  connection: Connection,
  secret: string,
  decide: (login: Login) => Promise<void>,
  log: Log,
): () => void {
  let signer: KeyPair | undefined;

  async function responseTo(userKey: string, serverKey: string, verdict: Admission | string): Promise<string> {
    const jwt = await import("@nats-io/jwt");
    signer ??= signerOf(secret, jwt.fromSeed);
    if (typeof verdict === "string")
      return jwt.encodeAuthorizationResponse(userKey, serverKey, signer, { error: verdict }, {});
    const { account, name, publish, subscribe, expiresAtMs } = verdict;
    const permissions = { pub: { allow: [...publish], deny: [] }, sub: { allow: [...subscribe], deny: [] } };
    const options = { aud: account, ...(expiresAtMs !== undefined && { exp: Math.ceil(expiresAtMs / 1000) }) };
    const claims = await jwt.encodeUser(name, userKey, signer, permissions, options);
    return jwt.encodeAuthorizationResponse(userKey, serverKey, signer, { jwt: claims }, {});
  }

  async function onRequest(msg: Msg): Promise<void> {
    const payload = Buffer.from(msg.string().split(".")[1] ?? "", "base64url").toString();
    const request = fieldsOf(fieldsOf(valueOfJson(payload)).nats);
    const { user = "", pass = "" } = fieldsOf(request.connect_opts);
    await decide({
      user: String(user),
      pass: String(pass),
      deadlineMs: performance.now() + loginTimeoutMs,
      async answer(verdict) {
        const response = await responseTo(String(request.user_nkey), String(fieldsOf(request.server_id).id), verdict);
        if (connection.isUp()) msg.respond(response);
      },
    });
  }

  /** By reply subject. */
  const claimed = new Set<string>();
  const claims = `${connection.inboxPrefix}.loginClaims`;

  function noteClaim(reply: string): void {
    claimed.add(reply);
    setTimeout(() => claimed.delete(reply), loginTimeoutMs).unref();
  }

  function take(msg: Msg): void {
    const { reply = "" } = msg;
    if (claimed.has(reply) || !connection.isUp()) return;
    noteClaim(reply);
    connection.publish(claims, Buffer.from(reply));
    onRequest(msg).catch((error: unknown) => log("error", "loginFailed", { why: String(error) }));
  }

  const subscriptions = [
    connection.subscribe(authCallout.requests, take, "supervisors"),
    connection.subscribe(authCallout.requests, (msg) =>
      setTimeout(take, takeOverMs * (1 + Math.random()), msg).unref(),
    ),
    connection.subscribe(claims, (msg) => noteClaim(msg.string())),
  ];
  return () => {
    if (!connection.nats.isClosed()) for (const subscription of subscriptions) subscription.unsubscribe();
  };
}

/** The library computes signatures in JavaScript, which would block the supervisor for milliseconds at each login. */
function signerOf(secret: string, fromSeed: (seed: Uint8Array) => KeyPair): KeyPair {
  const { publicKey, seed, privateKey } = issuerOf(secret);
  const pair = fromSeed(seed);
  const encodedPrivateKey = pair.getPrivateKey();
  return Object.assign(pair, {
    getPublicKey: () => publicKey,
    getPrivateKey: () => encodedPrivateKey,
    sign: (input: Uint8Array) => sign(null, input, privateKey),
  });
}
