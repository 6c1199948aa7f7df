import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual, promisify } from "node:util";
import * as library from "../../../cluster/index.js";
import { anchorsOf, root } from "./pages.js";

const builtIn = [
  ...[
    "Promise",
    "AsyncGenerator",
    "AsyncIterable",
    "AsyncIterableIterator",
    "Iterable",
    "AbortSignal",
    "Error",
    "Date",
  ],
  ...["Uint8Array", "Map", "Set", "ReadonlyMap", "ReadonlySet", "Record", "Readonly", "Partial", "Required", "Pick"],
  ...["Omit", "Exclude", "Extract", "NonNullable", "NoInfer", "Awaited", "ArrayBufferLike", "Parameters", "ReturnType"],
];

/** The type names in signatures and type columns that are neither defined on the page, type parameters nor built in. */
function undefinedTypes(page: string): readonly string[] {
  const namesOf = (pattern: RegExp, text = page): string[] => [...text.matchAll(pattern)].map(([, name = ""]) => name);
  const known = new Set([
    ...builtIn,
    ...namesOf(/^##? (?:~~)?(\w+)/gm),
    ...namesOf(/^\| (?:<a id="[\w-]+"><\/a> )?`([A-Z]\w*)`/gm),
    ...namesOf(/\binfer (\w+)/g),
    ...namesOf(/\[(\w+) in /g),
  ]);
  const types = [...namesOf(/^> (.*)$/gm), ...namesOf(/^\| .*?[^\\]\| (.*?[^\\])\|/gm)];
  return [...new Set(namesOf(/`([A-Z][a-z]\w*)`/g, types.join("\n")))].filter((name) => !known.has(name));
}

function pagesIn(folder: string): Map<string, string> {
  return new Map(readdirSync(folder).map((file) => [file, readFileSync(join(folder, file), "utf8")]));
}

describe("API reference", () => {
  const pages = pagesIn(join(root, "docs/reference/api"));
  const page = [...pages.values()].join("\n");

  // The generator fails if a function, class or method has no comment, or if a signature uses an undefined type.
  it("is complete and up to date", async () => {
    const folder = await mkdtemp(join(tmpdir(), "foreshard-reference-"));
    try {
      await promisify(execFile)(process.execPath, [join(root, "tools/api-reference/generate.mjs"), folder]);
      assert.ok(isDeepStrictEqual(pagesIn(folder), pages), "the API reference is out of date: run `npm run docs:api`");
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  });

  it("has headings for exports, methods and supporting types", () => {
    const anchors = new Set([...pages.keys()].flatMap((file) => [...anchorsOf(`docs/reference/api/${file}`)]));
    for (const name of [...Object.keys(library), "EmbeddedOptions", "deleteRange", "KeyValue", "Fields", "Detail"])
      assert.ok(anchors.has(name.toLowerCase()), name);
  });

  it("defines every type that it names", () => {
    assert.deepEqual(undefinedTypes(page), []);
    assert.deepEqual(undefinedTypes(page.replace("\n## StepTerms\n", "\n")), ["StepTerms"]);
    assert.deepEqual(undefinedTypes("| `limit?` | `number` \\| `Count` | Like `Other`. |"), ["Count"]);
  });

  it("abbreviates no type", () => {
    assert.deepEqual(page.match(/^.{0,60}(?=.*(\(\.\.\.\)|\.\.\. \d+ more|(?:[:|&<] ?|\[)\.\.\.[\s;,\\]))/gm), null);
  });

  it("keeps every member of a union that has comments between its members", () => {
    const section = page.split("\n## FieldChange\n")[1]?.split("\n## ")[0] ?? "";
    for (const operator of ["add", "set", "setIfAbsent", "unset", "least", "greatest", "append", "remove"])
      assert.match(section, new RegExp(`\\b${operator}\`?: `));
  });
});
