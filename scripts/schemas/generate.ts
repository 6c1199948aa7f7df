// Writes the JSON Schemas to docs/schemas, and the reference of the start options.

import { mkdir, writeFile } from "node:fs/promises";
import { schemaDocuments, schemaFolder } from "./documents.js";
import { optionsPage, optionsPageFile } from "./options.js";

await mkdir(schemaFolder, { recursive: true });
for (const [name, document] of Object.entries(schemaDocuments()))
  await writeFile(new URL(name, schemaFolder), `${JSON.stringify(document)}\n`);
await writeFile(optionsPageFile, optionsPage());
