// Reads the manual's pages, tables, headings and links.

import { readdirSync, readFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";

export const root = fileURLToPath(new URL("../../../../", import.meta.url));

export function pageText(path: string): string {
  return readFileSync(join(root, path), "utf8");
}

/** Every page, by its path from the root of the repository. */
export function pagePaths(): string[] {
  const inDocs = readdirSync(join(root, "docs"), { recursive: true, encoding: "utf8" });
  return [
    "README.md",
    "CHANGELOG.md",
    "CONTRIBUTING.md",
    ...inDocs.filter((name) => name.endsWith(".md")).map((name) => `docs/${name}`),
  ];
}

/** The text under a second-level heading. */
export function sectionOf(text: string, heading: string): string {
  return text.split(`\n## ${heading}\n`)[1]?.split("\n## ")[0] ?? "";
}

/** The cells of the first table, without its head. Throws if there is none. */
export function tableIn(text: string): string[][] {
  const lines = /^ *\|---.*\n((?: *\|.*\n)+)/m.exec(text)?.[1]?.trim().split("\n") ?? [];
  if (lines.length === 0) throw new Error("the page or section has no table to check");
  return lines.map((line) => line.trim().slice(2, -2).split(" | "));
}

/** Like `rowsIn`, for the section under a second-level heading. */
export function rowsUnder(text: string, heading: string): string[][] {
  return rowsIn(sectionOf(text, heading));
}

/** Returns the cells of the table rows that begin with code. Throws if there are none. */
export function rowsIn(text: string): string[][] {
  const lines = text.split("\n").filter((line) => line.startsWith("| `"));
  if (lines.length === 0) throw new Error("the page or section has no table rows to check");
  return lines.map((line) =>
    line
      .replaceAll("\\|", "/")
      .split("|")
      .map((cell) => cell.trim())
      .slice(1, -1),
  );
}

/** Returns the inline code spans. */
export function codeIn(cell = ""): string[] {
  return [...cell.matchAll(/`([^`]+)`/g)].map(([, code = ""]) => code);
}

export interface Link {
  /** Relative to the repository root. */
  readonly file: string;
  readonly anchor: string | undefined;
}

/** Links of a page to files of the repository. */
export function linksIn(path: string): Link[] {
  return [...pageText(path).matchAll(/\]\(([^)]+)\)/g)]
    .map(([, target = ""]) => target)
    .filter((target) => !/^[a-z]+:/.test(target))
    .map((target) => {
      const [file = "", anchor] = target.split("#");
      return { file: file === "" ? path : relative(root, join(root, dirname(path), file)), anchor };
    });
}

/** Returns the anchors of a page as GitHub generates them. */
export function anchorsOf(path: string): Set<string> {
  const headings = pageText(path).matchAll(/^#+ (.+)$/gm);
  const named = [...headings].map(([, words = ""]) => words.toLowerCase().replace(/[^\p{L}\p{N} _-]/gu, ""));
  const explicit = [...pageText(path).matchAll(/<a id="([^"]+)">/g)].map(([, id = ""]) => id);
  return new Set([...named.map((words) => words.replaceAll(" ", "-")), ...explicit]);
}
