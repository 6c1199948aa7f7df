// Writes the JSON Schemas of requests and replies to docs/schemas.

import { mkdir, writeFile } from "node:fs/promises";
import { schemaDocuments, schemaFolder } from "./documents.js";

await mkdir(schemaFolder, { recursive: true });
for (const [name, document] of Object.entries(schemaDocuments()))
  await writeFile(new URL(name, schemaFolder), `${JSON.stringify(document)}\n`);
