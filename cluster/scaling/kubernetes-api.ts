// Reads and sets the replica count of one StatefulSet through the Kubernetes API's `scale` subresource.
// - The server and the credentials are always given explicitly.
// - The token is read for each request, because the kubelet rotates it.

import { readFile } from "node:fs/promises";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import * as z from "zod";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { valueOfJson } from "../../src/base/kernel/json-text.js";

export interface Scale {
  readonly replicas: number;
  readonly resourceVersion: string;
}

export interface ScaleApi {
  read(): Promise<Result<Scale>>;
  /** Fails with `CONFLICT` if the StatefulSet has changed since `resourceVersion`. */
  write(scale: Scale): Promise<Result<Scale>>;
}

export interface ScaleTarget {
  readonly server: URL;
  /** A folder with the files `token`, `ca.crt` and `namespace`, as Kubernetes mounts it into a pod. */
  readonly serviceAccount: string;
  readonly statefulSet: string;
}

interface Account {
  readonly token: string;
  readonly ca: string;
  readonly namespace: string;
}

const timeoutMs = 5_000;
const scaleReply = z.object({
  metadata: z.object({ resourceVersion: z.string() }),
  // The server omits a count of zero.
  spec: z.object({ replicas: z.int().min(0).default(0) }),
});
const statusReply = z.object({ message: z.string() });
const remedies: Readonly<Record<number, string>> = {
  401: "; check the service account's token",
  403: "; grant get and patch on statefulsets/scale",
  404: "; check the name of the StatefulSet",
};

/** Fails if the service account's files cannot be read. */
export async function openScaleApi(target: ScaleTarget): Promise<Result<ScaleApi>> {
  const account = await readAccount(target.serviceAccount);
  if (!account.ok) return account;
  return ok({
    read: () => call(target, undefined),
    write: ({ replicas, resourceVersion }) => call(target, { metadata: { resourceVersion }, spec: { replicas } }),
  });
}

async function readAccount(folder: string): Promise<Result<Account>> {
  const read = async (name: string): Promise<string> => (await readFile(join(folder, name), "utf8")).trim();
  try {
    return ok({ token: await read("token"), ca: await read("ca.crt"), namespace: await read("namespace") });
  } catch (error) {
    return fail("CONFIG", `${folder} must hold a service account's token, ca.crt and namespace: ${messageOf(error)}`);
  }
}

async function call(target: ScaleTarget, patch: object | undefined): Promise<Result<Scale>> {
  const account = await readAccount(target.serviceAccount);
  if (!account.ok) return account;
  try {
    const { status, body } = await send(target, account.value, patch);
    const scale = scaleReply.safeParse(body).data;
    if (status === 200 && scale !== undefined) return ok({ ...scale.metadata, ...scale.spec });
    const cause = statusReply.safeParse(body).data?.message ?? "unexpected reply";
    const message = `the Kubernetes API answered with status ${status}: ${cause}${remedies[status] ?? ""}`;
    return fail(status === 409 ? "CONFLICT" : "UNAVAILABLE", message);
  } catch (error) {
    return fail("UNAVAILABLE", `the Kubernetes API at ${target.server.origin} cannot be reached: ${messageOf(error)}`);
  }
}

function send(
  { server, statefulSet }: ScaleTarget,
  { token, ca, namespace }: Account,
  patch: object | undefined,
): Promise<{ readonly status: number; readonly body: unknown }> {
  const url = new URL(`/apis/apps/v1/namespaces/${namespace}/statefulsets/${statefulSet}/scale`, server);
  const headers = { Authorization: `Bearer ${token}`, "Content-Type": "application/merge-patch+json" };
  const options = {
    method: patch === undefined ? "GET" : "PATCH",
    headers,
    ca,
    signal: AbortSignal.timeout(timeoutMs),
  };
  return new Promise((resolve, reject) => {
    request(url, options, (response) => {
      text(response).then((body) => resolve({ status: response.statusCode ?? 0, body: valueOfJson(body) }), reject);
    })
      .on("error", reject)
      .end(patch === undefined ? undefined : JSON.stringify(patch));
  });
}

function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
