// Table settings and quotas as release 0.2 stores them: JSON, in pieces, as the creation times of log streams that do
// not exist. A ledger at cluster version 2 contains this form.

import * as z from "zod";
import { limits } from "../../base/config/limits.js";
import { valueOfJson } from "../../base/kernel/json-text.js";
import type { TableDef } from "../table/table.js";

/** Pieces of text by stream number. An empty piece is the same as none. */
export type LegacyTexts = ReadonlyMap<number, string>;
export type LegacySettings = Pick<TableDef, "ttlMs" | "indexes" | "valuesOf"> & { readonly nextIndex: number };

/** A range of stream numbers, divided into slots of `pieces` numbers each. */
interface Area {
  readonly first: number;
  readonly pieces: number;
}

/** The stream numbers that hold table settings. A table's slot is its id. */
const tableArea: Area = { first: 2 ** 32, pieces: 1024 };
const quotaArea: Area = { first: 2 ** 50, pieces: 64 };

const fieldPath = z
  .string()
  .transform((text) => text.split("."))
  .refine((path) => !path.includes(""));

const settingsSchema = z.object({
  ttlMs: z.number().positive().optional(),
  nextIndex: z.int().min(1),
  valuesOf: z.string().optional(),
  indexes: z
    .array(
      z.object({
        id: z.int().min(1),
        name: z.string(),
        fields: z.array(fieldPath).min(1),
        unique: z.enum(["partition", "table"]).optional(),
        values: z.string().optional(),
        enforced: z.literal(true).optional(),
        refused: z.string().optional(),
      }),
    )
    .max(limits.indexes),
});

const quotaSchema = z.object({
  group: z.string(),
  perSecond: z.number().positive().optional(),
  rows: z.number().positive().optional(),
  bytes: z.number().positive().optional(),
  keys: z.array(z.string()).max(limits.quotaKeys).readonly(),
});
type LegacyQuota = Readonly<z.output<typeof quotaSchema>>;

/** What a stream number holds; undefined for a real log stream. */
export function slotOf(number: number): { readonly kind: "table" | "quota"; readonly slot: number } | undefined {
  if (number < tableArea.first) return undefined;
  const [kind, area] = number < quotaArea.first ? (["table", tableArea] as const) : (["quota", quotaArea] as const);
  return { kind, slot: Math.floor((number - area.first) / area.pieces) };
}

export function readSettings(texts: LegacyTexts, table: number): LegacySettings | "unreadable" | undefined {
  return read(texts, tableArea, table, settingsSchema);
}

export function readQuota(texts: LegacyTexts, slot: number): LegacyQuota | "unreadable" | undefined {
  return read(texts, quotaArea, slot, quotaSchema);
}

function read<T>(texts: LegacyTexts, area: Area, slot: number, schema: z.ZodType<T>): T | "unreadable" | undefined {
  let text = "";
  const first = area.first + slot * area.pieces;
  for (let piece = 0; piece < area.pieces && texts.has(first + piece); piece++) text += texts.get(first + piece);
  return text === "" ? undefined : (schema.safeParse(valueOfJson(text)).data ?? "unreadable");
}
