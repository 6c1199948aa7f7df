// Keeps the files of a backup as objects, under the names that they have in a folder.
// - A file is uploaded when it is flushed. Files are small enough for one request, so there are no multipart uploads.
// - Objects cannot be appended to. A file that grows continues in further segments, named `FILE.atOFFSET`.
// - The last segment is replaced by a longer one until it is large enough, so frequent flushes make few objects.
//   Bytes that were flushed never change.

import { damaged } from "../faults.js";
import { deleteObject, getObject, listObjects, putObject } from "./s3-objects.js";
import { Fence, type FileWriter, type Storage } from "./storage.js";

export const minSegmentBytes = 128 * 1024;
const concurrentRequests = 8;
const segmentName = /^(.*)\.at(\d+)$/s;

interface Segment {
  readonly path: string;
  readonly offset: number;
  readonly bytes: number;
}

export const bucketStorage: Storage = {
  readText: async (path, fence) => (await getObject(path, fence))?.toString(),
  replace: (path, text, fence) => putObject(path, Buffer.from(text), fence),
  async *read(path, maxBytes) {
    const first = await getSegment(path);
    yield first.subarray(0, maxBytes);
    if (first.length >= maxBytes || !Number.isFinite(maxBytes)) return;
    const rest = (await segmentsOf(`${path}.at`)).get(path)?.filter(({ offset }) => offset < maxBytes) ?? [];
    let end = first.length;
    for (const group of groupsOf(rest))
      for (const { offset, bytes } of await Promise.all(group.map(withBytes))) {
        if (offset !== end) throw damaged(`${path}.at${end}`, "it is missing");
        end += bytes.length;
        yield bytes.subarray(0, maxBytes - offset);
      }
  },
  create: (path) => new SegmentWriter(path),
  makeFolder: async () => undefined,
  syncFolder: async () => undefined,
  async list(folder) {
    const prefix = prefixOf(folder);
    const names = [...(await segmentsOf(prefix, "/")).keys()].map(
      (path) => path.slice(prefix.length).split("/")[0] ?? "",
    );
    // Web consoles represent an empty folder as an object without a name.
    return [...new Set(names)].filter((name) => name !== "");
  },
  async sizes(folder, names) {
    const prefix = prefixOf(folder);
    const files = await segmentsOf(prefix);
    return names.map((name) =>
      files.get(prefix + name)?.reduce((end, { offset, bytes }) => (offset === end ? end + bytes : end), 0),
    );
  },
  async remove(path) {
    const own = [...(await segmentsOf(path))].filter(([file]) => file === path || file.startsWith(`${path}/`));
    for (const group of groupsOf(own.flatMap(([, segments]) => segments)))
      await Promise.all(group.map((segment) => deleteObject(segment.path)));
  },
};

class SegmentWriter implements FileWriter {
  private offset = 0;
  private parts: Buffer[] = [];
  private fence = new Fence();

  constructor(private readonly path: string) {}

  async append(bytes: Buffer): Promise<void> {
    this.parts.push(bytes);
  }

  async flush(): Promise<void> {
    const segment = Buffer.concat(this.parts);
    if (segment.length === 0) return;
    this.parts = [segment];
    await putObject(this.offset === 0 ? this.path : `${this.path}.at${this.offset}`, segment, this.fence);
    if (segment.length < minSegmentBytes) return;
    this.offset += segment.length;
    this.parts = [];
    this.fence = new Fence();
  }
}

/** The segments in order, by file, of the objects whose location starts with `prefix`. */
async function segmentsOf(prefix: string, delimiter?: "/"): Promise<Map<string, Segment[]>> {
  const files = new Map<string, Segment[]>();
  for await (const { path, bytes } of listObjects(prefix, delimiter)) {
    const [, file = path, offset = 0] = segmentName.exec(path) ?? [];
    if (!files.has(file)) files.set(file, []);
    files.get(file)?.push({ path, offset: Number(offset), bytes });
  }
  for (const segments of files.values()) segments.sort((a, b) => a.offset - b.offset);
  return files;
}

async function getSegment(path: string): Promise<Buffer> {
  const bytes = await getObject(path);
  if (bytes === undefined) throw damaged(path, "it is missing");
  return bytes;
}

async function withBytes({ path, offset }: Segment): Promise<{ readonly offset: number; readonly bytes: Buffer }> {
  return { offset, bytes: await getSegment(path) };
}

function prefixOf(folder: string): string {
  return folder.endsWith("/") ? folder : `${folder}/`;
}

function* groupsOf<T>(items: readonly T[]): Generator<readonly T[]> {
  for (let at = 0; at < items.length; at += concurrentRequests) yield items.slice(at, at + concurrentRequests);
}
