// Reads, writes, lists and deletes the objects of a backup. Their contents are encrypted if a key is set.

import { createHash, randomUUID } from "node:crypto";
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
  const version = fence?.version;
  return request(path, async (connection) => {
    const { s3, encryption } = connection;
    const Body = encryption.encrypt(bytes);
    // A bucket with Object Lock requires a checksum.
    const ContentMD5 = createHash("md5").update(Body).digest("base64");
    const object = { ...targetOf(path), Body, ContentMD5, Metadata: { [writeIdName]: id } };
    // Ceph and some other servers match an ETag only without its quotes.
    const isUndecided = version !== undefined && connection.quotesTags === undefined;
    for (const isQuoted of isUndecided ? [true, false] : [connection.quotesTags ?? true]) {
      const tag = isQuoted ? version : version?.replaceAll('"', "");
      const condition = fence && (tag === undefined ? { IfNoneMatch: "*" } : { IfMatch: tag });
      const written = await s3.putObject({ ...object, ...condition }).catch(unlessStale);
      if (written !== undefined && isUndecided) connection.quotesTags = isQuoted;
      const current = written ?? (await s3.headObject(targetOf(path)).catch(unlessMissing));
      if (written === undefined && Object(current).Metadata?.[writeIdName] !== id) continue;
      if (fence !== undefined) fence.version = current?.ETag;
      return;
    }
    throw otherWriter(path);
  });
}

export async function deleteObject(path: string): Promise<void> {
  await request(path, ({ s3 }) => s3.deleteObject(targetOf(path)).catch(unlessMissing));
}

/** The objects whose location starts with `prefix`, with their contents' sizes. A `Delimiter` lists subfolders whole. */
export async function* listObjects(
  prefix: string,
  Delimiter?: "/",
): AsyncGenerator<{ readonly path: string; readonly bytes: number }> {
  const { bucket: Bucket, key } = bucketAndKey(prefix);
  const Prefix = key !== "" && prefix.endsWith("/") ? `${key}/` : key;
  let ContinuationToken: string | undefined;
  do {
    const objects = await request(prefix, async ({ s3, encryption }) => {
      const page = await s3.listObjectsV2({ Bucket, Prefix, Delimiter, ContinuationToken });
      ContinuationToken = page.IsTruncated === true ? page.NextContinuationToken : undefined;
      const subfolders = page.CommonPrefixes?.map((one) => ({ Key: one.Prefix, Size: encryption.overheadBytes })) ?? [];
      return [...(page.Contents ?? []), ...subfolders].map(({ Key, Size = 0 }) => ({
        path: `s3://${Bucket}/${Key}`,
        bytes: Size - encryption.overheadBytes,
      }));
    });
    yield* objects;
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

function unlessStale(error: unknown): undefined {
  if (statusOf(error) !== 412) unlessMissing(error);
}

function unlessMissing(error: unknown): undefined {
  if (!isMissing(error)) throw error;
}
