// Estimates which fragments a request would use, without validating or encoding its documents.

import { isFields } from "../../../src/base/kernel/fields.js";
import type { Hash } from "../../../src/base/kernel/hash.js";
import type { Random } from "../../../src/base/kernel/random.js";
import type { NodeId } from "../../../src/base/names/subjects.js";
import type { FragmentView } from "../../../src/control/ledger/view.js";
import { decodeQuery } from "../../../src/data/query/decode.js";
import { positionAt } from "../../../src/data/query/decode-parts.js";
import { loadKinds } from "../../../src/prediction/load/kinds.js";
import type { Locations } from "../locations.js";
import type { QuerySubject } from "../query-subject.js";

export interface Target {
  readonly node: NodeId;
  readonly table: string;
  readonly fragment: number;
  /** Index into `loadKinds`. */
  readonly kind: number;
  /** The number of operations that this target stands for. */
  readonly count: number;
  /** Absent if any replica will do. */
  readonly primary?: { readonly access: "read" | "write"; readonly isOpening: boolean };
}

const kinds: ReadonlyMap<unknown, number> = new Map([
  ...loadKinds.map((name, index) => [name, index] as const),
  ["getMany", loadKinds.indexOf("get")],
  ["check", loadKinds.indexOf("get")],
  ["change", loadKinds.indexOf("update")],
]);
const reads: ReadonlySet<unknown> = new Set(["get", "getMany", "scan", "aggregate"]);
/** Longer lists of keys or steps are sampled. */
const maxSamples = 8;

export interface TargetSources {
  readonly locations: Locations;
  readonly hash: Hash;
}

/** Returns no targets for an invalid request. */
export function targetsOf(
  sources: TargetSources,
  { table, op }: QuerySubject,
  body: unknown,
  random: Random,
): Target[] {
  if (!isFields(body)) return [];
  const list = op === "getMany" ? body.keys : body.ops;
  if (!Array.isArray(list)) return locate(sources, table, op, body, 1, random);
  const targets: Target[] = [];
  const stride = Math.ceil(list.length / maxSamples);
  for (let index = 0; index < list.length; index += stride) {
    const step: unknown = op === "getMany" ? { op, key: list[index], level: body.level } : list[index];
    if (!isFields(step)) continue;
    const name = typeof step.table === "string" ? step.table : table;
    targets.push(...locate(sources, name, step.op, step, Math.min(stride, list.length - index), random));
  }
  if (op === "getMany" || list.length === 1) return targets;
  // The steps for one fragment are a single operation.
  const byFragment = new Map(targets.map((target) => [target.fragment, target]));
  return [...byFragment.values()].map((target) => ({ ...target, kind: loadKinds.indexOf("batch"), count: 1 }));
}

function locate(
  { locations, hash }: TargetSources,
  name: string,
  op: unknown,
  body: Readonly<Record<string, unknown>>,
  count: number,
  random: Random,
): Target[] {
  const table = locations.table(name);
  const kind = kinds.get(op);
  if (table === undefined || kind === undefined) return [];
  const anyReplica = body.level === "any" || body.level === "bounded";
  const targetAt = (fragment: FragmentView): Target => {
    const target = { node: fragment.primary, table: name, fragment: fragment.id, kind, count };
    if (anyReplica) return { ...target, node: locations.readerOf(table, fragment, random) };
    const isOpening = fragment.activatedEpoch !== fragment.epoch;
    return Object.assign(target, { primary: { access: reads.has(op) ? "read" : "write", isOpening } } as const);
  };
  if (op !== "scan" && op !== "aggregate") {
    const position = positionAt({ table: table.def, hash }, body.key);
    const fragment = position.ok ? locations.fragmentAt(table, position.value) : undefined;
    return fragment === undefined ? [] : [targetAt(fragment)];
  }
  const decoded = decodeQuery(op, body, table.def, hash);
  if (!decoded.ok || !("from" in decoded.value)) return [];
  const query = decoded.value;
  const fragments = locations.fragmentsIn(table, query.from, query.to);
  if (query.op !== "scan" || query.filter !== undefined || query.order !== undefined) return fragments.map(targetAt);
  return (query.reverse ? fragments.slice(-1) : fragments.slice(0, 1)).map(targetAt);
}
