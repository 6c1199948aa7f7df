// Answers the NATS server's auth callout, which it sends for every login that its configuration does not accept.
// - Only a valid tenant credential is admitted. It gets its own request subjects and inbox, and nothing else.
// - The server closes the connection when the credential expires.
// - Only a server can publish on the callout subject, so the signature of its request is not verified.

import { sign } from "node:crypto";
import type { KeyPair } from "@nats-io/jwt";
import type { Msg } from "nats";
import { fieldsOf } from "../../../src/kernel/fields.js";
import { valueOfJson } from "../../../src/kernel/json-text.js";
import { credentialOf, type TenantCredential, tenantSubjects } from "../../../src/tenant/credential.js";
import { authCallout } from "../../nats-server/roles.js";
import { issuerOf, isTenantPassword } from "../../nats-server/tenant-keys.js";
import type { Log } from "../../platform/log.js";
import { tenantAccount } from "../../runtime/client-subjects.js";
import type { Connection } from "../../runtime/connection.js";

export interface TenantLoginPorts {
  readonly connection: Connection;
  readonly secret: string;
  /** False if the cluster does not answer in time. Its routers and nodes check each request anyway. */
  isRevoked(credential: TenantCredential): Promise<boolean>;
  readonly log: Log;
}

/** Returns a function that stops answering. */
export function serveTenantLogins({ connection, secret, isRevoked, log }: TenantLoginPorts): () => void {
  let signer: KeyPair | undefined;

  async function admitted(user: unknown, pass: unknown): Promise<TenantCredential | undefined> {
    if (typeof user !== "string" || typeof pass !== "string" || !isTenantPassword(secret, user, pass)) return undefined;
    const credential = credentialOf(user);
    if (credential === undefined || credential.expiresAtMs <= Date.now()) return undefined;
    return (await isRevoked(credential)) ? undefined : credential;
  }

  async function answer(msg: Msg): Promise<void> {
    const jwt = await import("@nats-io/jwt");
    signer ??= signerOf(secret, jwt.fromSeed);
    const payload = Buffer.from(msg.string().split(".")[1] ?? "", "base64url").toString();
    const request = fieldsOf(fieldsOf(valueOfJson(payload)).nats);
    const { user, pass } = fieldsOf(request.connect_opts);
    const [userKey, serverKey] = [String(request.user_nkey), String(fieldsOf(request.server_id).id)];
    const credential = await admitted(user, pass);
    const options = { aud: tenantAccount, exp: Math.ceil((credential?.expiresAtMs ?? 0) / 1000) };
    const verdict =
      credential === undefined
        ? { error: "wrong user or password, or an expired or revoked tenant credential" }
        : { jwt: await jwt.encodeUser(String(user), userKey, signer, permissionsOf(String(user)), options) };
    const response = await jwt.encodeAuthorizationResponse(userKey, serverKey, signer, verdict, {});
    if (connection.isUp()) msg.respond(response);
  }

  const failed = (error: unknown): void => log("error", "tenantLoginFailed", { why: String(error) });
  const subscription = connection.subscribe(
    authCallout.requests,
    (msg) => void answer(msg).catch(failed),
    "supervisors",
  );
  return () => {
    if (!connection.nats.isClosed()) subscription.unsubscribe();
  };
}

function permissionsOf(user: string) {
  return {
    pub: { allow: [`${tenantSubjects.requestPrefix(user)}.*.*`], deny: [] },
    sub: { allow: [`${tenantSubjects.inboxPrefix(user)}.>`], deny: [] },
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
