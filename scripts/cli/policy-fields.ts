// Parses policy changes (a mode, or dotted field=value pairs) and flattens a policy for display.

import { policyModes } from "../../src/base/config/policy.js";
import { freeMode } from "../../src/base/config/policy-change.js";
import { currentPolicyName } from "../../src/base/config/renamed-fields.js";
import { UsageError } from "./failure.js";

type Change = Record<string, unknown>;

/** Accepts `predictive`, `risk=0.1`, `budget.concurrentMoves=8` and so on. The cluster validates the fields. */
export function policyChange(words: readonly string[]): Change {
  const change: Change = {};
  for (const word of words) {
    const at = word.indexOf("=");
    if (at < 0) {
      if (word !== freeMode && !policyModes.some((mode) => mode === word))
        throw new UsageError(
          `${JSON.stringify(word)} is not a mode; use ${policyModes.join(", ")}, or ${freeMode} to choose automatically, or set a field as in risk=0.1`,
        );
      change.mode = word;
    } else put(change, fieldPath(word.slice(0, at)), fieldValue(word.slice(at + 1)));
  }
  return change;
}

const fieldNames = /^[a-z][A-Za-z0-9]*(\.[a-z][A-Za-z0-9]*)*$/;

function fieldPath(text: string): readonly string[] {
  if (fieldNames.test(text)) return text.split(".");
  throw new UsageError(`${JSON.stringify(text)} is not a policy field; list them with: foreshard policy`);
}

function put(into: Change, [name = "", ...rest]: readonly string[], value: unknown): void {
  if (rest.length === 0) {
    into[name] = value;
    return;
  }
  const inner = into[name];
  const group: Change = isGroup(inner) ? inner : {};
  into[name] = group;
  put(group, rest, value);
}

function fieldValue(text: string): unknown {
  if (text === "true" || text === "false") return text === "true";
  const number = Number(text);
  return text.trim() !== "" && !Number.isNaN(number) ? number : text;
}

/** Flattens a policy into dotted names and values. */
export function policyLines(policy: Readonly<Record<string, unknown>>, prefix = ""): [string, unknown][] {
  return Object.entries(policy).flatMap(([name, value]): [string, unknown][] =>
    isGroup(value) ? policyLines(value, `${prefix}${name}.`) : [[`${prefix}${currentPolicyName(name)}`, value]],
  );
}

function isGroup(value: unknown): value is Change {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
