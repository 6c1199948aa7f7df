// The process's connection to S3, configured by the usual AWS settings. Retries requests, and explains their errors.

import { setTimeout as sleep } from "node:timers/promises";
import type { S3, S3ClientConfig } from "@aws-sdk/client-s3";
import { FaultError } from "../../client/index.js";
import { refusal } from "../faults.js";
import { Encryption, keyVariable } from "./encryption.js";
import { agentFor } from "./s3-agent.js";

export interface Connection {
  readonly s3: S3;
  readonly encryption: Encryption;
  /** Until then, a network error probably means a wrong address, and gets only the SDK's few retries. */
  hasAnswered: boolean;
  /** Whether `If-Match` takes an ETag in quotes. Undefined until a write with that condition has succeeded. */
  quotesTags?: boolean;
}

const retry = { forMs: 120_000, firstPauseMs: 200, maxPauseMs: 5000 };
const timeouts = { connectionTimeout: 5000, socketTimeout: 30_000 };

const credentials = "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE";
const untrusted = [
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
];
const remedies: Readonly<Record<string, string>> = {
  NoSuchBucket: "create the bucket, or correct its name",
  InvalidAccessKeyId: credentials,
  SignatureDoesNotMatch: credentials,
  CredentialsProviderError: credentials,
  AccessDenied: `${credentials}; they must allow s3:ListBucket, s3:GetObject, s3:PutObject and s3:DeleteObject`,
  NotImplemented: "use a server that supports conditional writes",
  ...Object.fromEntries(untrusted.map((code) => [code, "set AWS_CA_BUNDLE to the certificate of the server's CA"])),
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

/** Makes the next request connect with the settings of that time. */
export function disconnect(): void {
  void connection?.then(
    ({ s3 }) => s3.destroy(),
    () => undefined,
  );
  connection = undefined;
}

export function statusOf(error: unknown): number | undefined {
  return Object(error).$metadata?.httpStatusCode;
}

async function connect(): Promise<Connection> {
  const { env } = process;
  const encryption = new Encryption(env[keyVariable]);
  const { S3 } = await import("@aws-sdk/client-s3");
  const isCustom = (env.AWS_ENDPOINT_URL_S3 ?? env.AWS_ENDPOINT_URL) !== undefined;
  const region = env.AWS_REGION ?? env.AWS_DEFAULT_REGION ?? (isCustom && !env.AWS_PROFILE ? "us-east-1" : undefined);
  const settings: S3ClientConfig = {
    ...(region !== undefined && { region }),
    // Not all servers accept the SDK's optional checksums. Uploads have a Content-MD5 instead.
    ...(!env.AWS_REQUEST_CHECKSUM_CALCULATION && { requestChecksumCalculation: "WHEN_REQUIRED" }),
    ...(!env.AWS_RESPONSE_CHECKSUM_VALIDATION && { responseChecksumValidation: "WHEN_REQUIRED" }),
    followRegionRedirects: true,
    requestHandler: { ...timeouts, httpsAgent: agentFor(env) },
  };
  // Other servers rarely have a host name for each bucket. Only the SDK knows whether a profile names one.
  const endpoint: unknown = await Object(new S3(settings).config).serviceConfiguredEndpoint?.();
  const s3 = new S3({ ...settings, forcePathStyle: isCustom || endpoint !== undefined });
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
  return refusal(
    `${path} cannot be accessed (${cause}): ${remedies[error.name] ?? remedies[Object(error).code] ?? usual}`,
  );
}
