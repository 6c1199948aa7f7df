// The process's connection to S3, configured by the usual AWS settings. Retries requests, and explains their errors.

import { setTimeout as sleep } from "node:timers/promises";
import type { S3 } from "@aws-sdk/client-s3";
import { FaultError } from "../../../cluster/client/index.js";
import { refusal } from "../faults.js";
import { Encryption, keyVariable } from "./encryption.js";

export interface Connection {
  readonly s3: S3;
  readonly encryption: Encryption;
  /** Until then, a network error probably means a wrong address, and gets only the SDK's few retries. */
  hasAnswered: boolean;
}

const retry = { forMs: 120_000, firstPauseMs: 200, maxPauseMs: 5000 };
const timeouts = { connectionTimeout: 5000, socketTimeout: 30_000 };

const credentials = "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE";
const remedies: Readonly<Record<string, string>> = {
  NoSuchBucket: "create the bucket, or correct its name",
  InvalidAccessKeyId: credentials,
  SignatureDoesNotMatch: credentials,
  CredentialsProviderError: credentials,
  AccessDenied: `${credentials}; they must allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject`,
  NotImplemented: "use a server that supports conditional writes",
};

let connection: Promise<Connection> | undefined;

/** `attempt` must be safe to repeat. Its other errors than `FaultError`s are taken to be those of S3. */
export async function request<T>(path: string, attempt: (connection: Connection) => Promise<T>): Promise<T> {
  connection ??= connect();
  const open = await connection;
  const endMs = performance.now() + retry.forMs;
  for (let pauseMs = retry.firstPauseMs; ; pauseMs = Math.min(retry.maxPauseMs, 2 * pauseMs)) {
    try {
      const result = await attempt(open);
      open.hasAnswered = true;
      return result;
    } catch (error) {
      if (!(error instanceof Error) || error instanceof FaultError) throw error;
      open.hasAnswered ||= statusOf(error) !== undefined;
      const isRetried = open.hasAnswered && isTransient(error);
      if (!isRetried || performance.now() >= endMs) throw explained(path, error, isRetried);
      await sleep(pauseMs * (0.5 + Math.random() / 2));
    }
  }
}

export function statusOf(error: unknown): number | undefined {
  return Object(error).$metadata?.httpStatusCode;
}

async function connect(): Promise<Connection> {
  const { env } = process;
  const encryption = new Encryption(env[keyVariable]);
  // The pinned version runs on Node 20, and warns there only about later versions.
  env.AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED = "true";
  const { S3 } = await import("@aws-sdk/client-s3");
  const isCustom = (env.AWS_ENDPOINT_URL_S3 ?? env.AWS_ENDPOINT_URL) !== undefined;
  const region = env.AWS_REGION ?? env.AWS_DEFAULT_REGION ?? (isCustom && !env.AWS_PROFILE ? "us-east-1" : undefined);
  const s3 = new S3({
    ...(region !== undefined && { region }),
    // Other servers rarely have a host name for each bucket, and not all accept the SDK's optional checksums.
    forcePathStyle: isCustom,
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    followRegionRedirects: true,
    requestHandler: timeouts,
  });
  return { s3, encryption, hasAnswered: false };
}

/** S3 answers 409 if conditional writes overlap. A connection can also break after a status of 200. */
function isTransient(error: Error): boolean {
  const status = statusOf(error) ?? 200;
  if (error.name === "RequestTimeout" || [200, 408, 409, 429].includes(status)) return true;
  return status >= 500 && status !== 501;
}

function explained(path: string, error: Error, wasRetried: boolean): FaultError {
  const usual = wasRetried
    ? "run the command again when the server has recovered, with --resume for an ordinary backup"
    : "check AWS_REGION, AWS_ENDPOINT_URL and the credentials";
  const cause = `${Object(error).code ?? error.name}: ${error.message}`;
  return refusal(`${path} cannot be accessed (${cause}): ${remedies[error.name] ?? usual}`);
}
