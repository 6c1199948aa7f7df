// Builds the JSON Schema of the configuration file and the reference page from the declarations of the start options.

import * as z from "zod";
import { type Declaration, optionGroups } from "../../src/api/options/declarations.js";
import { declaredOptions, describeOption, flagOf } from "../../src/api/options/derived.js";
import { closedObject, type Schema, text } from "./schema.js";

export const optionsPageFile = new URL("../../../docs/reference/options.md", import.meta.url);

export function configSchema(): Schema {
  const properties = declaredOptions.map(([name, option]) => {
    const { $schema: _, ...schema } = option.type.json ?? z.toJSONSchema(option.type.decoder);
    return [name, { description: describeOption(option), ...schema }];
  });
  return closedObject({}, { $schema: text, ...Object.fromEntries(properties) });
}

const introduction = `# Start options

<!-- Generated from src/api/options/declarations.ts by npm run docs:schemas. -->

Pass these options to \`foreshard-start\`, or after \`npm start --\` in a clone. \`--config FILE\` reads them from JSON or YAML, where \`--data-dir\` is written \`dataDir\`; the command line takes precedence. Editors can check the file against [its schema](../schemas/config.json).
`;

export function optionsPage(): string {
  const sections = Object.entries(optionGroups).map(([heading, options]) => {
    const rows = Object.entries(options).map(([name, option]) => `| ${cellsOf(name, option).join(" | ")} |\n`);
    return `## ${heading}\n\n| option | value | default | description |\n|---|---|---|---|\n${rows.join("")}`;
  });
  return [introduction, ...sections].join("\n");
}

function cellsOf(name: string, option: Declaration): string[] {
  const { placeholder, range } = option.type;
  const value = placeholder.includes("|") ? placeholder.split("|").map(code).join(", ") : placeholder;
  return [
    option.isFileOnly ? `${code(name)} (file only)` : code(flagOf(name)),
    range === undefined ? value : `${value}: ${range}`,
    option.defaultText ?? (typeof option.default === "string" ? code(option.default) : String(option.default ?? "")),
    option.needsManagedNats ? `${option.help}; not with \`--nats\`` : option.help,
  ];
}

function code(word: string): string {
  return `\`${word}\``;
}
