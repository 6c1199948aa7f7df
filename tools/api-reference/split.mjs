// Divides TypeDoc's single page into an index with the functions, a page for each class or interface that has methods,
// and a page of the remaining types for each subject.
// TypeDoc itself offers only one page in all, or one for every type.

import { subjectOf, subjects } from "./subjects.mjs";

const index = "README.md";

/** Returns the text of each page by its file name. */
export function splitReference(text) {
  const [introduction, ...groups] = text.split(/^## /m);
  const pages = new Map([[index, ""], ...subjects.map(({ file, title }) => [file, `# ${title}\n\n`])]);
  const classes = [];
  for (const group of groups) {
    const [heading, ...members] = group.replaceAll("\n***\n\n", "\n").split(/^(?=<a id="[\w-]+"><\/a>\n\n### )/m);
    for (const member of members) {
      const name = /^### (?:~~)?(\w+)/m.exec(member)?.[1];
      const hasOwnPage = heading.trim() === "Classes" || member.includes("\n#### Methods\n");
      if (hasOwnPage) classes.push({ file: `${name}.md`, title: name });
      const isFunction = heading.trim() === "Functions";
      const file = hasOwnPage ? `${name}.md` : isFunction ? index : subjectOf(name, member.includes("\n### ~~")).file;
      const surplusLevels = hasOwnPage ? /^##(?=#+ )/gm : /^#(?=#+ )/gm;
      pages.set(file, (pages.get(file) ?? "") + member.replace(surplusLevels, ""));
    }
  }
  classes.sort((a, b) => (a.file < b.file ? -1 : 1));
  const contents = `Classes and interfaces:\n\n${listOf(classes)}\nTypes by subject:\n\n${listOf(subjects)}`;
  pages.set(index, `${introduction}${contents}\n${pages.get(index)}`);
  return withLinksAcross(pages);
}

function listOf(pages) {
  return pages.map(({ file, title }) => `- [${title}](${file})\n`).join("");
}

function withLinksAcross(pages) {
  const homes = new Map();
  for (const [file, text] of pages) for (const [, id] of text.matchAll(/<a id="([^"]+)">/g)) homes.set(id, file);
  const linked = (file, text) =>
    text.replace(/\]\(#([^)]+)\)/g, (link, id) => (homes.get(id) === file ? link : `](${homes.get(id)}#${id})`));
  return new Map([...pages].map(([file, text]) => [file, `${linked(file, text).trimEnd()}\n`]));
}
