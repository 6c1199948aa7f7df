// Reads a configuration file: one object, as JSON or YAML. Errors give a position and never quote the file.

import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { readJson } from "../../src/base/text/json.js";
import { type Parsed, parsed, parseError } from "../../src/base/text/parsed.js";
import { readWholeText } from "./text-file.js";

export type Settings = Readonly<Record<string, unknown>>;

/** Fails with CONFIG, naming the file and the error. `example` is sample content for the error message. */
export async function readSettings(path: string, example: string): Promise<Result<Settings>> {
  const text = await readWholeText(path);
  if (!text.ok) return text;
  const value = isYaml(path, text.value) ? await readYaml(text.value) : readJson(text.value);
  if (!value.ok) return fail("CONFIG", `${path}: ${value.why}`);
  if (typeof value.value === "object" && value.value !== null && !Array.isArray(value.value))
    return ok({ ...value.value });
  return fail("CONFIG", `${path}: expected a single object, such as ${example}`);
}

/** Detects YAML by the file extension, or by a first line such as `nodes: 5`. */
function isYaml(path: string, text: string): boolean {
  return /\.ya?ml$/i.test(path) || /^(?:\s*#.*\n|\s*\n)*(?:---\s*\n)?[\w-]+:(?:\s|$)/.test(text);
}

async function readYaml(text: string): Promise<Parsed<unknown>> {
  const { LineCounter, parseDocument } = await import("yaml");
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { lineCounter, prettyErrors: false });
  const [problem] = document.errors;
  if (problem === undefined) return parsed(document.toJS({ maxAliasCount: 100 }));
  const { line, col } = lineCounter.linePos(problem.pos[0]);
  return parseError(`line ${line}, column ${col}: invalid YAML (${problem.code.toLowerCase().replaceAll("_", " ")})`);
}
