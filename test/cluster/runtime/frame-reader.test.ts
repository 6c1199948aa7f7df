import assert from "node:assert/strict";
import { FrameReader } from "../../../cluster/runtime/frame-reader.js";
import { ReusedRest } from "../../../cluster/runtime/frame-rest.js";
import { type Random, seededRandom } from "../../../src/base/kernel/random.js";

interface Message {
  readonly subject: string;
  readonly sid: number;
  readonly reply: string;
  readonly headerBytes: number;
  readonly data: string;
}

/** With `rest`, every chunk arrives in the same buffer. */
function readAll(chunks: readonly Buffer[], rest?: ReusedRest): readonly (Message | string)[] {
  const seen: (Message | string)[] = [];
  const reader = new FrameReader(
    {
      line: (bytes) => void seen.push(bytes.toString()),
      message({ bytes, sid, headerBytes, ...at }) {
        const subject = bytes.toString("utf8", at.subjectStart, at.subjectEnd);
        const reply = bytes.toString("utf8", at.replyStart, at.replyEnd);
        seen.push({ subject, sid, reply, headerBytes, data: bytes.toString("utf8", at.start, at.end) });
      },
    },
    rest,
  );
  const reused = Buffer.alloc(Math.max(...chunks.map(({ length }) => length)));
  for (const chunk of chunks) reader.read(rest === undefined ? chunk : reused.fill(0).subarray(0, chunk.copy(reused)));
  return seen;
}

function drawEvent(random: Random): { readonly event: Message | string; readonly text: string } {
  const pick = (...choices: readonly string[]): string => choices[Math.floor(random.next() * choices.length)] ?? "";
  if (random.next() < 0.2) {
    const text = pick("PING\r\n", "+OK\r\n", "-ERR 'Stale Connection'\r\n", 'INFO {"a":"MSG b 1 2 3 4 5 6"}\r\n');
    return { event: text, text };
  }
  const subject = pick("a", "größe.b", "MSG", "a\rb");
  const reply = pick("", "_R_.a.b", "7");
  const headers = pick("", "NATS/1.0 503\r\n\r\n");
  const data = headers + pick("", "\r\n", "MSG a 1 0\r\n\r\n", "é".repeat(300));
  const sid = Math.floor(random.next() * 1000);
  const sizes = [...(headers === "" ? [] : [headers.length]), Buffer.byteLength(data)];
  const line = [headers === "" ? "MSG" : "HMSG", subject, sid, reply, ...sizes].join(pick(" ", "\t"));
  const headerBytes = headers === "" ? -1 : headers.length;
  return { event: { subject, sid, reply, headerBytes, data }, text: `${line}\r\n${data}\r\n` };
}

describe("the NATS frame reader", () => {
  it("returns the same messages and lines wherever the chunks end, and if their buffer is reused", () => {
    for (let seed = 1; seed <= 300; seed++) {
      const random = seededRandom(seed);
      const drawn = Array.from({ length: 20 }, () => drawEvent(random));
      const bytes = Buffer.from(drawn.map(({ text }) => text).join(""));
      const maxChunk = [2, 30, 1000][seed % 3] ?? 1;
      const chunks: Buffer[] = [];
      for (let at = 0; at < bytes.length; at += chunks.at(-1)?.length ?? 0)
        chunks.push(bytes.subarray(at, at + Math.floor(random.next() * maxChunk)));
      for (const rest of [undefined, new ReusedRest()])
        assert.deepEqual(
          readAll(chunks, rest),
          drawn.map(({ event }) => event),
          `seed ${seed}`,
        );
    }
  });

  it("rejects a malformed message line", () => {
    for (const line of ["MSG a 1", "MSG a x 0", "MSG a 1 -1", "MSG a 1 b c 0", "HMSG a 1 5 4", "HMSG a 1 b c d 1 1"])
      assert.throws(() => readAll([Buffer.from(`${line}\r\n`)]), /malformed message line/, line);
  });
});
