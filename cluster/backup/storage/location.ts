// The location of a backup or one of its files: a local path, or `s3://BUCKET/KEY`.

import { dirname, join, posix, relative, resolve } from "node:path";

const scheme = "s3://";
const wellFormed = /^s3:\/\/[A-Za-z0-9][A-Za-z0-9._-]+(\/(?!\.\.?(\/|$))[^/]+)*\/?$/;

export function isInBucket(location: string): boolean {
  return location.startsWith(scheme);
}

export function isBucketUrl(text: string): boolean {
  return wellFormed.test(text);
}

export function bucketAndKey(location: string): { readonly bucket: string; readonly key: string } {
  const [bucket = "", ...key] = absolute(location).slice(scheme.length).split("/");
  return { bucket, key: key.join("/") };
}

export function pathIn(folder: string, name: string): string {
  return isInBucket(folder) ? asUrl(posix.join(asPath(folder), name)) : join(folder, name);
}

export function absolute(location: string): string {
  return isInBucket(location) ? asUrl(asPath(location)) : resolve(location);
}

/** The path to `other` from the parent of `folder`. Both are in buckets, or neither. */
export function pathBeside(folder: string, other: string): string {
  if (isInBucket(folder)) return posix.relative(posix.dirname(asPath(folder)), asPath(other));
  return relative(dirname(resolve(folder)), other);
}

/** The inverse of `pathBeside`. */
export function resolveBeside(folder: string, path: string): string {
  if (isInBucket(folder)) return asUrl(posix.resolve(posix.dirname(asPath(folder)), path));
  return resolve(dirname(folder), path);
}

function asPath(url: string): string {
  return posix.resolve("/", url.slice(scheme.length));
}

function asUrl(path: string): string {
  return scheme + path.slice(1);
}
