// An S3 server in memory, for tests in virtual time. It replaces the requests of the SDK, so nothing is sent anywhere.
// All bucket names denote the same objects, which lets a test tell its writers apart.

import { createHash } from "node:crypto";
import { type ListObjectsV2Request, type PutObjectRequest, S3 } from "@aws-sdk/client-s3";
import { keyVariable } from "../../../../cluster/backup/storage/encryption.js";
import { disconnect, request } from "../../../../cluster/backup/storage/s3-client.js";
import { override } from "../../../sim/combined/virtual-time.js";

export interface Call {
  readonly method: "GET" | "HEAD" | "PUT" | "DELETE" | "LIST";
  readonly bucket: string;
  /** For a listing, its prefix. */
  readonly key: string;
}

interface StoredObject {
  readonly body: Buffer;
  readonly tag: string;
  readonly metadata: Record<string, string> | undefined;
}

type Target = Pick<PutObjectRequest, "Bucket" | "Key">;
type Upload = Omit<PutObjectRequest, "Body"> & { readonly Body: Buffer };

/** Keeps the SDK from reading the settings of this machine. */
export const isolated = {
  AWS_ENDPOINT_URL: "http://127.0.0.1:1",
  AWS_REGION: "us-east-1",
  AWS_ACCESS_KEY_ID: "tester",
  AWS_SECRET_ACCESS_KEY: "a secret for tests",
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_CONFIG_FILE: "/dev/null",
  AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
};

export class MemoryBucket {
  readonly objects = new Map<string, StoredObject>();
  /** Decides when, and how often, the server executes a request, and what the client receives. */
  deliver: <T>(call: Call, execute: () => T) => Promise<T> = async (_, execute) => execute();
  pageKeys = 1000;
  /** How the server deviates from AWS. */
  quirk: "unquotedTags" | "ignoresIfMatch" | "ignoresConditions" | "rejectsIfMatch" | "objectLock" | undefined;

  /** Serves the requests of this process while `work` runs. With a key, they are encrypted. */
  async during(work: () => Promise<void>, key?: string): Promise<void> {
    const { env } = process;
    process.env = { ...isolated, PATH: env.PATH, TMPDIR: env.TMPDIR, ...(key !== undefined && { [keyVariable]: key }) };
    disconnect();
    const handler =
      <Input extends Partial<Target & ListObjectsV2Request>>(method: Call["method"], run: (input: Input) => object) =>
      (input: Input) =>
        this.deliver({ method, bucket: input.Bucket ?? "", key: input.Key ?? input.Prefix ?? "" }, () => run(input));
    const restore = override(S3.prototype, {
      getObject: handler("GET", (input: Target) => this.get(input)),
      headObject: handler("HEAD", (input: Target) => this.get(input)),
      putObject: handler("PUT", (input: Upload) => this.put(input)),
      deleteObject: handler("DELETE", ({ Key = "" }: Target) => ({ existed: this.objects.delete(Key) })),
      listObjectsV2: handler("LIST", (input: ListObjectsV2Request) => this.list(input)),
    });
    // Connecting reads files, which would end at an arbitrary virtual time.
    await request("", async () => undefined);
    await work().finally(() => {
      restore();
      disconnect();
      process.env = env;
    });
  }

  private get({ Key = "" }: Target): object {
    const found = this.objects.get(Key);
    if (found === undefined) throw s3Error(404, "NoSuchKey");
    const Body = { transformToByteArray: async () => found.body };
    return { ETag: `"${found.tag}"`, Metadata: found.metadata, Body };
  }

  private put({ Key = "", Body: body, Metadata: metadata, IfMatch, IfNoneMatch, ContentMD5 }: Upload): object {
    const { quirk } = this;
    const found = this.objects.get(Key);
    const md5 = createHash("md5").update(body).digest();
    if (quirk === "objectLock" && ContentMD5 !== md5.toString("base64")) throw s3Error(400, "InvalidRequest");
    if (IfNoneMatch !== undefined && found !== undefined && quirk !== "ignoresConditions")
      throw s3Error(412, "PreconditionFailed");
    if (IfMatch !== undefined && quirk !== "ignoresConditions" && quirk !== "ignoresIfMatch") {
      if (found === undefined) throw s3Error(404, "NoSuchKey");
      const wanted = quirk === "unquotedTags" ? IfMatch : IfMatch.replaceAll('"', "");
      if (wanted !== found.tag || quirk === "rejectsIfMatch") throw s3Error(412, "PreconditionFailed");
    }
    const tag = md5.toString("hex");
    this.objects.set(Key, { body, tag, metadata });
    return { ETag: `"${tag}"` };
  }

  private list({ Prefix = "", ContinuationToken = "" }: ListObjectsV2Request): object {
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(Prefix) && key > ContinuationToken).sort();
    const page = keys.slice(0, this.pageKeys);
    const Contents = page.map((Key) => ({ Key, Size: this.objects.get(Key)?.body.length }));
    return { Contents, IsTruncated: keys.length > page.length, NextContinuationToken: page.at(-1) };
  }
}

export function s3Error(httpStatusCode: number, name: string): Error {
  return Object.assign(new Error(name), { name, $metadata: { httpStatusCode } });
}
