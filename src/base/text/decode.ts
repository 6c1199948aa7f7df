// Decodes files as UTF-16 (detected by byte-order mark or zero bytes) or strict UTF-8. Other encodings are not guessed;
// the error suggests a conversion command.

import { type Parsed, type ParseError, parsed, parseError } from "./parsed.js";

export type Encoding = "utf-8" | "utf-16le" | "utf-16be";

export interface Decoder {
  /** Decodes a chunk, buffering any incomplete character. */
  push(bytes: Uint8Array): Parsed<string>;
  /** Flushes the buffered bytes. */
  end(): Parsed<string>;
}

/** Bytes needed to detect the encoding, from the longest byte-order mark or from the zero bytes of UTF-16. */
const markBytes = 4;
const noBytes: Uint8Array = new Uint8Array();

/** Creates a streaming decoder. `name` appears in the suggested conversion command. */
export function createDecoder(name: string): Decoder {
  let buffered: Uint8Array = noBytes;
  let decode: ((bytes: Uint8Array, more: boolean) => Parsed<string>) | undefined;

  function begin(bytes: Uint8Array, more: boolean): Parsed<string> {
    buffered = joined(buffered, bytes);
    if (more && buffered.length < markBytes) return parsed("");
    const container = containerOf(buffered, name);
    if (container !== undefined) return parseError(container);
    const first = buffered;
    buffered = noBytes;
    decode = decoding(encodingOf(first), name);
    return decode(first, more);
  }
  return {
    push: (bytes) => (decode ?? begin)(bytes, true),
    end: () => (decode ?? begin)(noBytes, false),
  };
}

/** The text of a whole file. */
export function decodeText(bytes: Uint8Array, name: string): Parsed<string> {
  const decoder = createDecoder(name);
  const text = decoder.push(bytes);
  const end = text.ok ? decoder.end() : text;
  return text.ok && end.ok ? parsed(text.value + end.value) : end;
}

function decoding(encoding: Encoding, name: string): (bytes: Uint8Array, more: boolean) => Parsed<string> {
  const decoder = new TextDecoder(encoding, { fatal: true });
  let lines = 1;
  return (bytes, more) => {
    try {
      const text = decoder.decode(bytes, { stream: more });
      lines += lineEnds(text);
      return parsed(text);
    } catch {
      return foreign(encoding, encoding === "utf-8" ? lines + linesBeforeError(bytes) : lines, name);
    }
  };
}

function foreign(encoding: Encoding, line: number, name: string): ParseError {
  if (encoding !== "utf-8")
    return parseError(`invalid or truncated UTF-16 (from line ${line} on): save the file as UTF-8`);
  return parseError(
    `line ${line} is not UTF-8: save it as "CSV UTF-8" or UTF-8, or convert it from the code page that it was saved in, ` +
      `such as: iconv -f WINDOWS-1252 -t UTF-8 ${quoted(name)} > ${quoted(`utf8-${name.split("/").at(-1)}`)}`,
  );
}

/** Quotes a file name for the shell. */
function quoted(name: string): string {
  return /^[\w./-]+$/.test(name) ? name : `'${name.replaceAll("'", "'\\''")}'`;
}

/** Without a byte-order mark, UTF-16 is recognised by the zero byte on the same side of every ASCII character. */
export function encodingOf(first: Uint8Array): Encoding {
  if (first[0] === 0xff && first[1] === 0xfe) return "utf-16le";
  if (first[0] === 0xfe && first[1] === 0xff) return "utf-16be";
  const pairs = Math.min(first.length, 4096) >> 1;
  let even = 0;
  let odd = 0;
  for (let at = 0; at < pairs * 2; at += 2) {
    if (first[at] === 0) even++;
    if (first[at + 1] === 0) odd++;
  }
  const enough = pairs / 20;
  if (odd > enough && odd > 4 * even) return "utf-16le";
  return even > enough && even > 4 * odd ? "utf-16be" : "utf-8";
}

/** Counts the lines before the first invalid byte. Splitting at 0x0a is safe: no multi-byte character contains it. */
function linesBeforeError(bytes: Uint8Array): number {
  // Skip continuation bytes of a character that began in the previous chunk.
  let from = 0;
  while (from < 3 && ((bytes[from] ?? 0) & 0xc0) === 0x80) from++;
  for (let lines = 0; ; lines++) {
    const end = bytes.indexOf(0x0a, from);
    if (!isUtf8(bytes.subarray(from, end < 0 ? bytes.length : end), end < 0)) return lines;
    if (end < 0) return 0;
    from = end + 1;
  }
}

function isUtf8(bytes: Uint8Array, isPartial: boolean): boolean {
  try {
    new TextDecoder("utf-8", { fatal: true }).decode(bytes, { stream: isPartial });
    return true;
  } catch {
    return false;
  }
}

function lineEnds(text: string): number {
  let count = 0;
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) count++;
  return count;
}

function joined(one: Uint8Array, other: Uint8Array): Uint8Array {
  if (one.length === 0) return other;
  const both = new Uint8Array(one.length + other.length);
  both.set(one);
  both.set(other, one.length);
  return both;
}

// Recognises unsupported file formats by their magic bytes and suggests a conversion.

interface Container {
  /** Magic bytes, as Latin-1 characters. */
  readonly magic: string;
  readonly description: string;
  readonly remedy: (name: string) => string;
}

const saveAsCsv = (): string => 'open it and save it as "CSV UTF-8"';

const containers: readonly Container[] = [
  { magic: "PK\x03\x04", description: "an Excel workbook, or another zip file", remedy: saveAsCsv },
  { magic: "\xd0\xcf\x11\xe0", description: "an old Excel workbook", remedy: saveAsCsv },
  { magic: "\x1f\x8b", description: "compressed with gzip", remedy: (name) => `unpack it first: gunzip -k ${name}` },
  {
    magic: "\x28\xb5\x2f\xfd",
    description: "compressed with zstd",
    remedy: (name) => `unpack it first: zstd -d ${name}`,
  },
  { magic: "\xfd7zXZ", description: "compressed with xz", remedy: (name) => `unpack it first: xz -dk ${name}` },
  { magic: "BZh", description: "compressed with bzip2", remedy: (name) => `unpack it first: bunzip2 -k ${name}` },
  { magic: "PAR1", description: "a Parquet file", remedy: () => "convert it to CSV or NDJSON first" },
  {
    magic: "SQLi",
    description: "an SQLite database",
    remedy: () => "export its table as CSV first: sqlite3 -header -csv",
  },
  { magic: "%PDF", description: "a PDF document", remedy: () => "export the data as CSV instead" },
  {
    magic: "\xff\xfe\0\0",
    description: "text in UTF-32",
    remedy: (name) => `convert it: iconv -f UTF-32 -t UTF-8 ${name}`,
  },
  {
    magic: "\0\0\xfe\xff",
    description: "text in UTF-32",
    remedy: (name) => `convert it: iconv -f UTF-32 -t UTF-8 ${name}`,
  },
];

/** Names the format and how to convert it. Returns undefined if the file may be text. */
function containerOf(first: Uint8Array, name: string): string | undefined {
  const start = String.fromCharCode(...first.subarray(0, 8));
  const found = containers.find(({ magic }) => start.startsWith(magic));
  return found === undefined ? undefined : `the file is ${found.description}: ${found.remedy(name)}`;
}
