// Reads and writes the files in which a backup keeps what belongs to no table: logins, planner settings, load history.
// They hold no secret. Logins consist of public keys, and of hashes of long random passwords.

import * as z from "zod";
import { pack, unpack } from "../../../src/base/kernel/msgpack.js";
import { profileSchema } from "../../../src/control/ledger/event.js";
import { pastReshape } from "../../../src/control/ledger/reshape.js";
import { damaged } from "../faults.js";
import { type ClusterFiles, createChecked, readChecked } from "../manifest.js";
import { pathIn } from "../storage/location.js";

export const planningSchema = z.object({
  /** Absent if it was never set. */
  policy: z.object({ fields: z.record(z.string(), z.unknown()), isFree: z.boolean() }).optional(),
  calendar: z
    .object({
      timeZone: z.string(),
      days: z.array(z.object({ from: z.string(), to: z.string().optional(), kind: z.string().optional() })),
    })
    .nullable(),
  profiles: z.array(profileSchema),
  /** These two say which keys the fragments in the load history held. */
  reshapes: z.array(pastReshape),
  layout: z.array(z.object({ table: z.string(), id: z.number(), from: z.number(), to: z.number() })),
});
export type Planning = z.output<typeof planningSchema>;

/** Each as base64. */
export const rollupsSchema = z.array(z.string());

const fileSchema = z.object({ format: z.literal(1), content: z.string() });

export function clusterFileNames(files: ClusterFiles | undefined): string[] {
  return [files?.logins ?? [], files?.planning ?? [], files?.loadHistory?.files ?? []].flat();
}

/** Returns the file's checksum. */
export function writeClusterFile(folder: string, name: string, content: object): Promise<string> {
  return createChecked(pathIn(folder, name), { format: 1, content: Buffer.from(pack(content)).toString("base64") });
}

export async function readClusterFile<T>(
  folder: string,
  name: string,
  schema: z.ZodType<T>,
  files?: ClusterFiles,
): Promise<T> {
  const path = pathIn(folder, name);
  const file = await readChecked(path, fileSchema, [1], undefined, { sha256: files?.sha256?.[name] });
  if (file === undefined) throw damaged(path, "it is missing");
  const unpacked = unpack(Buffer.from(file.content, "base64"));
  const content = unpacked.ok ? schema.safeParse(unpacked.value).data : undefined;
  if (content === undefined) throw damaged(path, "its content cannot be read");
  return content;
}
