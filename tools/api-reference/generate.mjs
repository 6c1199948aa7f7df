// Implements `npm run docs:api`: runs TypeDoc on the built declarations and writes docs/reference/api, or the folder
// given as an argument. The pages are committed for reading in the repository; a test fails if they are out of date.

import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { Application, Converter, ReflectionKind } from "typedoc";
import { splitReference } from "./split.mjs";

/** Applications get all objects from `connect` and `startCluster`, so constructors are internal. */
function removeConstructors({ project }) {
  for (const one of project.getReflectionsByKind(ReflectionKind.Constructor)) project.removeReflection(one);
}

/**
 * Shows the types of a signature as they were declared. TypeDoc takes them from the type checker, which expands
 * aliases, and then abbreviates the recursive ones.
 */
function keepDeclaredTypes(context, signature, declaration) {
  const declare = (reflection, node) => {
    if (reflection === undefined || node === undefined) return;
    reflection.type = context.converter.convertType(context.withScope(signature), node);
  };
  for (const [at, { type }] of declaration?.parameters?.entries() ?? []) declare(signature.parameters?.[at], type);
  for (const [at, { constraint }] of declaration?.typeParameters?.entries() ?? [])
    declare(signature.typeParameters?.[at], constraint);
  declare(signature, declaration?.type);
}

/** TypeDoc's own check would also require comments on the typed tables, whose methods are documented on the plain ones. */
function uncommented(project) {
  return project
    .getReflectionsByKind(ReflectionKind.Function | ReflectionKind.Class | ReflectionKind.Method)
    .filter((one) => !one.parent.name.startsWith("Typed"))
    .filter((one) => ![one, ...(one.signatures ?? [])].some((part) => part.hasComment()));
}

const pathOf = (file) => fileURLToPath(new URL(file, import.meta.url));
const published = pathOf("../../docs/reference/api");
const target = process.argv[2] ?? published;
const out = await mkdtemp(join(tmpdir(), "foreshard-api-"));
try {
  const app = await Application.bootstrapWithPlugins({ options: pathOf("typedoc.json"), out });
  // The priority puts this before the plugin that adds the types which signatures refer to.
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, removeConstructors, Number.MAX_SAFE_INTEGER);
  app.converter.on(Converter.EVENT_CREATE_SIGNATURE, keepDeclaredTypes);
  const project = await app.convert();
  if (project !== undefined) {
    app.validate(project);
    for (const one of uncommented(project)) app.logger.warn(`${one.getFriendlyFullName()} has no comment`);
    await app.generateOutputs(project);
    const pages = splitReference(await readFile(join(out, "API.md"), "utf8"));
    if (target === published) await rm(published, { recursive: true, force: true });
    await mkdir(target, { recursive: true });
    for (const [file, text] of pages) await writeFile(join(target, file), text);
  }
  if (project === undefined || app.logger.hasErrors() || app.logger.hasWarnings()) process.exitCode = 1;
} finally {
  await rm(out, { recursive: true, force: true });
}
