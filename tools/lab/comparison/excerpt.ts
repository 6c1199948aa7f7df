// Shortens a report for the manual. The saved result keeps everything.

import { table } from "./markdown.js";

export interface Selection {
  /** Keeps only this table, counted from 1. */
  readonly table: number | undefined;
  /** Drops the rows whose first cell matches, and the columns whose heading matches. */
  readonly omit: RegExp | undefined;
}

/** Parses the rest of a marker, such as ` table=2 omit=/^idle/`. Both parts are optional. */
export function parseSelection(text: string): Selection {
  const found = /^(?: table=([1-9]\d*))?(?: omit=\/(.+)\/)?$/.exec(text);
  if (found === null) throw new Error(`cannot read "${text.trim()}" in a marker; write table=NUMBER omit=/PATTERN/`);
  const [, number, pattern] = found;
  return {
    table: number === undefined ? undefined : Number(number),
    omit: pattern === undefined ? undefined : new RegExp(pattern),
  };
}

/** Text outside tables is always kept, so that a caption or a failure cannot be left out. */
export function excerptOf(report: string, selection: Selection): string {
  let tables = 0;
  const blocks = report.split("\n\n").flatMap((block) => {
    if (!block.startsWith("|")) return block;
    tables++;
    if (selection.table !== undefined && selection.table !== tables) return [];
    return selection.omit === undefined ? block : without(selection.omit, block);
  });
  if ((selection.table ?? 0) > tables)
    throw new Error(`a marker selects table ${selection.table}, but its result has ${tables}`);
  return blocks.join("\n\n");
}

function without(omit: RegExp, markdown: string): string {
  const [head = [], , ...rows] = markdown.split("\n").map((line) => line.split(/ *(?<!\\)\| */).slice(1, -1));
  const columns = (row: readonly string[]): string[] => row.filter((_, at) => !omit.test(head[at] ?? ""));
  return table(columns(head), rows.filter(([first = ""]) => !omit.test(first)).map(columns));
}
