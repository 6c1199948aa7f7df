// Divides TypeDoc's single page into an index with the functions, a page for each class or interface that has methods,
// and a page of the remaining types. TypeDoc itself offers only one page in all, or one for every type.

const index = "README.md";
const types = "types.md";

/** Returns the text of each page by its file name. */
export function splitReference(text) {
  const [introduction, ...groups] = text.split(/^## /m);
  const pages = new Map([
    [index, ""],
    [types, "# Types\n\n"],
  ]);
  for (const group of groups) {
    const [heading, ...members] = group.replaceAll("\n***\n\n", "\n").split(/^(?=<a id="[\w-]+"><\/a>\n\n### )/m);
    for (const member of members) {
      const file = fileOf(heading.trim(), member);
      const surplusLevels = file === index || file === types ? /^#(?=#+ )/gm : /^##(?=#+ )/gm;
      pages.set(file, (pages.get(file) ?? "") + member.replace(surplusLevels, ""));
    }
  }
  const links = [...pages.keys()].filter((file) => file !== index).sort();
  const contents = links.map((file) => `- [${file.replace(".md", "")}](${file})\n`).join("");
  pages.set(index, `${introduction}${contents}\n${pages.get(index)}`);
  return withLinksAcross(pages);
}

function fileOf(group, member) {
  if (group === "Functions") return index;
  const hasOwnPage = group === "Classes" || member.includes("\n#### Methods\n");
  return hasOwnPage ? `${/^### (?:~~)?(\w+)/m.exec(member)[1]}.md` : types;
}

function withLinksAcross(pages) {
  const homes = new Map();
  for (const [file, text] of pages) for (const [, id] of text.matchAll(/<a id="([^"]+)">/g)) homes.set(id, file);
  const linked = (file, text) =>
    text.replace(/\]\(#([^)]+)\)/g, (link, id) => (homes.get(id) === file ? link : `](${homes.get(id)}#${id})`));
  return new Map([...pages].map(([file, text]) => [file, `${linked(file, text).trimEnd()}\n`]));
}
