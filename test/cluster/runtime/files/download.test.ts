import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Download } from "../../../../cluster/runtime/files/download.js";
import { checksumBytes, type FileRequest, sealReply } from "../../../../cluster/runtime/files/protocol.js";
import type { Bytes } from "../../../../src/base/kernel/bytes.js";
import { pack } from "../../../../src/base/kernel/msgpack.js";
import { seededRandom } from "../../../../src/base/kernel/random.js";

const random = seededRandom(1);
const checkpoint = { "1.sst": random.hex(2500), "2.log": "", CURRENT: "M\n", "3.sst": random.hex(500) };
const totalBytes = 6002;

function replyOf(files: Readonly<Record<string, string>>, request: FileRequest): Buffer {
  const list = Object.entries(files).map(([file, text]) => ({ file, bytes: text.length }));
  const payload =
    request.kind === "read"
      ? Buffer.from(files[request.file] ?? "").subarray(request.offset, request.offset + request.length)
      : pack(list);
  return sealReply(Buffer.concat([payload, Buffer.alloc(checksumBytes)]));
}

describe("the download of a checkpoint", () => {
  let root: string;
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "foreshard-download-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  function downloadFrom(reply: (request: FileRequest) => Bytes): Download {
    const link = { request: async (request: FileRequest) => reply(request), pace: async () => {} };
    return new Download({ ...link, pieceBytes: 300, retryMs: 0 }, "name", join(root, "files"));
  }

  function assertComplete(): void {
    const read = (file: string) => [file, readFileSync(join(root, "files", file), "utf8")];
    assert.deepEqual(Object.fromEntries(readdirSync(join(root, "files")).map(read)), checkpoint);
  }

  it("fetches no more than it is asked for, continues at that offset, and tells the source when it is done", async () => {
    const requests: FileRequest[] = [];
    const download = downloadFrom((request) => {
      requests.push(request);
      return replyOf(checkpoint, request);
    });
    for (const bytes of [1000, 2000, 3000, 4000, 5000, 6000, totalBytes])
      assert.deepEqual(await download.advance(1000), { bytes, totalBytes });
    assertComplete();
    assert.equal(
      requests.reduce((sum, request) => sum + (request.kind === "read" ? request.length : 0), 0),
      totalBytes,
    );
    assert.equal(requests.at(-1)?.kind, "done");
  });

  for (const [fault, spoil] of Object.entries<(reply: Buffer) => Bytes>({
    lost: () => assert.fail("no reply"),
    truncated: (reply) => reply.subarray(0, -1),
    damaged: (reply) => reply.map((byte, at) => (at === 0 ? byte ^ 1 : byte)),
  })) {
    it(`asks again for a ${fault} reply`, async () => {
      const seen = new Set<string>();
      const isNew = (request: FileRequest): boolean => seen.size < seen.add(JSON.stringify(request)).size;
      const reply = (request: FileRequest): Buffer => replyOf(checkpoint, request);
      await downloadFrom((request) => (isNew(request) ? spoil(reply(request)) : reply(request))).advance(totalBytes);
      assertComplete();
    });

    it(`fails if a piece is always ${fault}`, async () => {
      const isSpoiled = (request: FileRequest): boolean => request.kind === "read" && request.offset === 900;
      const reply = (request: FileRequest): Buffer => replyOf(checkpoint, request);
      const download = downloadFrom((request) => (isSpoiled(request) ? spoil(reply(request)) : reply(request)));
      await assert.rejects(download.advance(totalBytes), /1\.sst/);
    });
  }

  it("fails at once if the source does not have the files", async () => {
    let requests = 0;
    const download = downloadFrom(() => {
      requests++;
      return new Uint8Array();
    });
    await assert.rejects(download.advance(1), /does not have/);
    assert.equal(requests, 1);
  });

  it("writes no file outside its folder", async () => {
    await assert.rejects(downloadFrom((request) => replyOf({ "../outside": "text" }, request)).advance(totalBytes));
    assert.deepEqual(readdirSync(root), []);
  });
});
