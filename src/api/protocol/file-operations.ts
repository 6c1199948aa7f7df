// Declares the operations by which backups take the files of replicas, and restores and imports load files into them.
// A router passes each to a replica of the fragment at a position. The files themselves travel on `subjects.clientFiles`.

import * as z from "zod";
import { at } from "./operation.js";

const whole = z.int().min(0);
/** Chosen at random. Whoever knows it may read or write the files. */
export const transferName = z.string().regex(/^[0-9a-f]{16}$/);

const place = {
  table: z.string(),
  /** Fails if the table has another id. */
  id: whole.optional(),
  /** A position, in base64. */
  at: z.string(),
};

/** The replica must have reached this record of the primary's log. */
export const checkpointFields = { name: transferName, epoch: whole, lsn: whole };
export const uploadFields = { name: transferName, bytes: whole };
export const loadFields = {
  name: transferName,
  /** As described before the rows were checked and the files were built. */
  to: z.string().nullable(),
  rules: z.string(),
  /** The LSN from which the versions of the rows derive. */
  lsn: whole,
  rows: z.int32().min(1),
  bytes: whole,
  mayExpire: z.boolean(),
};

const index = z.looseObject({ id: whole, name: z.string(), fields: z.array(z.array(z.string())) });

/** The primary's reply to `describeFragment`. Positions are in base64. */
export const describedFragment = z.object({
  id: whole,
  fragment: whole,
  from: z.string(),
  to: z.string().nullable(),
  /** The live replicas, with the primary last. */
  nodes: z.array(z.string()),
  epoch: whole,
  lsn: whole,
  rows: z.number(),
  bytes: z.number(),
  indexes: z.array(index),
  /** Changes with the schema, the default TTL and the indexes. */
  rules: z.string(),
  /** Why no files can be loaded. */
  obstacle: z.string().optional(),
});
export type DescribedFragment = z.output<typeof describedFragment>;

export const fileOperations = {
  describeFragment: at("router", {
    description: "describe a fragment for a transfer of files",
    command: "backup",
    body: z.strictObject(place),
    answer: "{described}",
  }),
  offerFiles: at("router", {
    description: "let a backup fetch a checkpoint of a replica",
    command: "backup",
    body: z.strictObject({ ...place, node: z.string(), ...checkpointFields }),
    answer: "{files, rows}",
  }),
  acceptFiles: at("router", {
    description: "let a restore or an import send files to a replica",
    command: "restore",
    body: z.strictObject({ ...place, node: z.string(), ...uploadFields }),
    answer: "{done}",
  }),
  loadFiles: at("router", {
    description: "make the files that all replicas have received the rows of an empty fragment",
    command: "restore",
    body: z.strictObject({ ...place, ...loadFields }),
    answer: "{done}",
    audited: ["table", "rows"],
  }),
} as const;

/** The name of the files on a node, which ties them to one fragment. */
export function uploadName(fragment: number, name: string): string {
  return `${fragment}-${name}`;
}
