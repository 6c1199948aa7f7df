// Recognises a URL given in place of a path. The file system would accept `s3://bucket/x` as a folder named `s3:`.

/** One slash suffices, because joining paths removes the second. A single letter is a Windows drive. */
const url = /^\s*[a-z][a-z0-9+.:-]+:\//i;

/** Returns an error message if `path` is a URL. It quotes only the scheme, because the rest may hold a password. */
export function localPathError(what: string, path: string): string | undefined {
  const scheme = url.exec(path)?.[0].trim();
  if (scheme === undefined) return undefined;
  return `${what} must be a local path, not a URL (${scheme}/…): mount the remote storage, or copy the files with another tool`;
}
