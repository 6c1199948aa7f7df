// Warns about patches such as `{n: {$inc: 1}}` and `{"a.b": 1}`. Other stores treat these as operators and paths, but
// here they are stored as data.
// That behaviour is kept because applications may rely on it. A process warning is emitted once per operator, and
// once for all names with dots.

import { quoted } from "../../src/base/kernel/quoted.js";
import { exactPathText } from "../../src/data/query/path.js";
import { isFields } from "../../src/data/query/value.js";

/** The equivalent of each operator in `change`. */
const operators: Readonly<Record<string, string>> = {
  $inc: "add",
  $min: "least",
  $max: "greatest",
  $set: "set",
  $setOnInsert: "setIfAbsent",
  $unset: "unset",
  $push: "append",
  $addToSet: "append",
  $pull: "remove",
};
const told = new Set<string>();

export function noteOperators(patch: unknown): void {
  if (!isFields(patch)) return;
  for (const name in patch) {
    note(name);
    if (name.includes(".") && patch[name] !== null) noteDot(name);
    const value = patch[name];
    if (typeof value === "object" && value !== null) for (const inner in value) if (!note(inner)) break;
  }
}

/** Returns false if `name` is not an operator. */
function note(name: string): boolean {
  if (name[0] !== "$" || !Object.hasOwn(operators, name)) return false;
  if (told.has(name)) return true;
  told.add(name);
  process.emitWarning(
    `a patch with ${name} was stored literally, because update() does not evaluate operators; use change() with "${operators[name]}"`,
    { type: "ForeshardWarning", code: "FORESHARD_PATCH_OPERATOR" },
  );
  return true;
}

function noteDot(name: string): void {
  if (told.has(".")) return;
  told.add(".");
  process.emitWarning(
    `a patch stored a field with the literal name ${quoted(name)}, which filters and changes call ${exactPathText([name])}; to set a nested field, nest the patch, or use change() with "set"`,
    { type: "ForeshardWarning", code: "FORESHARD_PATCH_PATH" },
  );
}
