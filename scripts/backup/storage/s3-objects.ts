// Reads, writes, lists and deletes the objects of a backup. Their contents are encrypted if a key is set.

import { randomUUID } from "node:crypto";
import { otherWriter } from "../faults.js";
import { bucketAndKey } from "./location.js";
import { request, statusOf } from "./s3-client.js";
import type { Fence } from "./storage.js";

const writeIdName = "write-id";

/** Undefined if the object does not exist. */
export function getObject(path: string, fence?: Fence): Promise<Buffer | undefined> {
  return request(path, async ({ s3, encryption }) => {
    const found = await s3.getObject(targetOf(path)).catch(unlessMissing);
    const bytes = await found?.Body?.transformToByteArray();
    if (fence !== undefined) fence.version = found?.ETag;
    return bytes && encryption.decrypt(path, Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length));
  });
}

/** A write whose reply was lost fails its own condition when it is repeated, and is then recognised by its id. */
export function putObject(path: string, bytes: Buffer, fence?: Fence): Promise<void> {
  const id = randomUUID();
  const condition = fence && (fence.version === undefined ? { IfNoneMatch: "*" } : { IfMatch: fence.version });
  return request(path, async ({ s3, encryption }) => {
    const object = { ...targetOf(path), Body: encryption.encrypt(bytes), Metadata: { [writeIdName]: id } };
    const { ETag } = await s3.putObject({ ...object, ...condition }).catch(async (error: unknown) => {
      if (statusOf(error) !== 412 && !isMissing(error)) throw error;
      const current = await s3.headObject(targetOf(path)).catch(unlessMissing);
      if (current?.Metadata?.[writeIdName] !== id) throw otherWriter(path);
      return current;
    });
    if (fence !== undefined) fence.version = ETag;
  });
}

export async function deleteObject(path: string): Promise<void> {
  await request(path, ({ s3 }) => s3.deleteObject(targetOf(path)).catch(unlessMissing));
}

/** The objects whose location starts with `prefix`, with the sizes of their contents. */
export async function* listObjects(prefix: string): AsyncGenerator<{ readonly path: string; readonly bytes: number }> {
  const { bucket: Bucket, key } = bucketAndKey(prefix);
  const Prefix = key !== "" && prefix.endsWith("/") ? `${key}/` : key;
  let ContinuationToken: string | undefined;
  do {
    const objects = await request(prefix, async ({ s3, encryption }) => {
      const page = await s3.listObjectsV2({ Bucket, Prefix, ContinuationToken });
      ContinuationToken = page.IsTruncated === true ? page.NextContinuationToken : undefined;
      return page.Contents?.map(({ Key, Size = 0 }) => ({
        path: `s3://${Bucket}/${Key}`,
        bytes: Size - encryption.overheadBytes,
      }));
    });
    yield* objects ?? [];
  } while (ContinuationToken !== undefined);
}

function targetOf(path: string): { readonly Bucket: string; readonly Key: string } {
  const { bucket, key } = bucketAndKey(path);
  return { Bucket: bucket, Key: key };
}

/** The reply to a HEAD request has no body, and therefore no error code. */
function isMissing(error: unknown): boolean {
  return error instanceof Error && (error.name === "NoSuchKey" || error.name === "NotFound");
}

function unlessMissing(error: unknown): undefined {
  if (!isMissing(error)) throw error;
}
