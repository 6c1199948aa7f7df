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
export function containerOf(first: Uint8Array, name: string): string | undefined {
  const start = String.fromCharCode(...first.subarray(0, 8));
  const found = containers.find(({ magic }) => start.startsWith(magic));
  return found === undefined ? undefined : `the file is ${found.description}: ${found.remedy(name)}`;
}
