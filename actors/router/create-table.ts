// Validates a client's `createTable` request and converts it to a request for the leader.

import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import type { BodyOf } from "../../src/api/protocol/operations.js";
import { limits } from "../../src/base/config/limits.js";
import { type Fault, fail, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import type { Hash } from "../../src/base/kernel/hash.js";
import { decodeBound, splitRange } from "../../src/data/table/key.js";
import { splitsPartitions } from "../../src/data/table/split-key.js";
import type { KeySchema, KeyType, Partitioning, RowKey, TableDef } from "../../src/data/table/table.js";
import { tenantKeyProblem } from "../../src/data/table/tenant.js";
import { decodeSchema } from "../../src/data/validation/table-schema.js";

export type CreateTable = Extract<AdminRequest, { kind: "createTable" }>;

const defaultFragments = 16;
const keyTypes: readonly KeyType[] = ["string", "number", "date", "bytes", "tuple", "any"];

export function createTableRequest(
  { name, partitioning: given, key: keyTypes, replicas, ttlMs, tenantKey, minVersion, ...rest }: BodyOf<"createTable">,
  hash: Hash,
  defaultReplicas = 0,
): Result<CreateTable> {
  const partitioning = given ?? "hash";
  const key = keySchema(keyTypes);
  if (!key.ok) return key;
  const problem = tenantKey === undefined ? undefined : tenantKeyProblem(tenantKey, key.value);
  if (problem !== undefined) return fail("BAD_REQUEST", problem);
  const splitAt = splitKeys(partitioning, key.value, rest.splitAt ?? [], hash);
  if (!splitAt.ok) return splitAt;
  const fragments = fragmentCount(partitioning, rest.fragments, splitAt.value.length);
  if (!fragments.ok) return fragments;
  const schema = rest.schema == null ? undefined : decodeSchema(rest.schema);
  if (schema?.ok === false) return schema;
  return ok({
    kind: "createTable",
    name,
    partitioning,
    key: key.value,
    fragments: fragments.value,
    splitAt: splitAt.value,
    replicas: replicas ?? defaultReplicas,
    ...(ttlMs === undefined ? {} : { ttlMs }),
    ...(tenantKey === undefined ? {} : { tenantKey }),
    ...(rest.partitionSplits !== undefined && { partitionSplits: rest.partitionSplits }),
    ...(minVersion === undefined ? {} : { minVersion }),
    ...(schema && { schema: schema.value }),
  });
}

/**
 * `TABLE_EXISTS` with the settings in which an existing table differs from the request. `replicas` is the number that
 * the caller gave; 0 accepts any. Fragments are not compared, because splits and merges change them.
 */
export function differenceFrom(found: TableDef, request: CreateTable, replicas: number): Fault | undefined {
  const keyText = ({ partition, sort }: KeySchema): string => (sort === undefined ? partition : `${partition},${sort}`);
  const settings = [
    ["partitioning", found.partitioning, request.partitioning],
    ["key", keyText(found.key), keyText(request.key)],
    ["replicas", found.replicas, replicas === 0 ? found.replicas : replicas],
    ["ttlMs", found.ttlMs ?? "none", request.ttlMs ?? "none"],
    ["tenantKey", found.tenantKey ?? "none", request.tenantKey ?? "none"],
    ["schema", found.schema, request.schema],
    ["partitionSplits", splitsPartitions(found), request.partitionSplits ?? splitsPartitions(found)],
  ] as const;
  const differing = settings.filter(([, has, wanted]) => has !== wanted);
  if (differing.length === 0) return undefined;
  const list = differing
    .map(([name, has, wanted]) =>
      name === "schema" ? `${has ? "another" : "no"} schema` : `${name} ${has} instead of ${wanted}`,
    )
    .join(", ");
  const differs = differing.map(([name]) => name);
  const remedy = differs.some((name) => name === "partitioning" || name === "key")
    ? "its key and partitioning cannot be changed, so use its settings or another name"
    : "use its settings, or change them with alterTable (foreshard table alter)";
  return fault("TABLE_EXISTS", `table ${found.name} already exists with ${list}; ${remedy}`, { differs });
}

/** Accepts `"string"`, `{partition, sort?}` or `["string", "date"]`. The default is a string key. */
function keySchema(given: unknown): Result<KeySchema> {
  if (given === undefined) return ok({ partition: "string" });
  if (isKeyType(given)) return ok({ partition: given });
  if (typeof given === "object" && given !== null && hasOnlyKeyParts(given)) {
    const [partition, sort]: readonly unknown[] = Array.isArray(given)
      ? given
      : ["partition" in given ? given.partition : undefined, "sort" in given ? given.sort : undefined];
    if (isKeyType(partition) && (sort === undefined || sort === null)) return ok({ partition });
    if (isKeyType(partition) && isKeyType(sort)) return ok({ partition, sort });
  }
  return fail("BAD_REQUEST", `key must be {partition, sort?}, each one of ${keyTypes.join(", ")}`);
}

/**
 * Detects unknown fields in a key schema. If a misspelt `sort` were ignored, all rows of a partition would share one
 * key.
 */
function hasOnlyKeyParts(given: object): boolean {
  return Array.isArray(given)
    ? given.length <= 2
    : Object.keys(given).every((name) => name === "partition" || name === "sort");
}

function isKeyType(value: unknown): value is KeyType {
  return keyTypes.some((type) => type === value);
}

function isCount(value: unknown): value is number {
  return typeof value === "number" && Number.isSafeInteger(value) && value >= 0;
}

function fragmentCount(partitioning: Partitioning, given: unknown, splits: number): Result<number> {
  if (partitioning === "range") {
    if (given === undefined || given === splits + 1) return ok(splits + 1);
    return fail("BAD_REQUEST", "splitAt determines the number of fragments of a range table; omit fragments");
  }
  const fragments = given ?? defaultFragments;
  if (!isCount(fragments) || fragments < 1 || fragments > limits.fragmentsPerTable)
    return fail("BAD_REQUEST", `fragments must be an integer from 1 to ${limits.fragmentsPerTable}`, {
      limit: limits.fragmentsPerTable,
    });
  return ok(fragments);
}

function splitKeys(partitioning: Partitioning, key: KeySchema, given: unknown, hash: Hash): Result<readonly RowKey[]> {
  if (!Array.isArray(given) || given.length >= limits.fragmentsPerTable)
    return fail("BAD_REQUEST", `splitAt must be a list of fewer than ${limits.fragmentsPerTable} keys`, {
      limit: limits.fragmentsPerTable,
    });
  if (given.length > 0 && partitioning === "hash")
    return fail("BAD_REQUEST", "only range tables have splitAt; use fragments for a hash table");
  const ranges = splitRange({ partitioning, key }, given, hash);
  if (!ranges.ok) return ranges;
  const decoded: RowKey[] = [];
  for (const [index, cut] of given.entries()) {
    const bound = decodeBound({ partitioning, key }, cut, `splitAt[${index}]`);
    if (!bound.ok) return bound;
    const [partition, sort] = bound.value;
    if (partition !== undefined) decoded.push(sort === undefined ? [partition] : [partition, sort]);
  }
  return ok(decoded);
}
