// Splits the output of `aws dynamodb scan` or `query`, {"Items": [...], ...}, into items. The output is one JSON value
// of any size, or one per page, so only the current item is held in memory.

import type { JsonSplitter } from "../../src/base/text/json-values.js";
import { type Parsed, parsed, parseError } from "../../src/base/text/parsed.js";
import { attributeTypes } from "./json-dynamodb.js";

const otherField = '"(?:Count|ScannedCount|ConsumedCapacity|LastEvaluatedKey)":';
const firstItem = String.raw`\{"[^"]*":\{"(?:${attributeTypes.join("|")})":`;
const beginning = new RegExp(
  String.raw`^\{(?:${otherField}.*?,)?"Items":\[(?:${firstItem}|\],"(?:Count":0,")?ScannedCount")`,
);

/** How much text `isScanOutput` looks at. */
export const scanHeadChars = 4096;

export function isScanOutput(head: string): boolean {
  return beginning.test(head.slice(0, scanHeadChars).replace(/\s/g, ""));
}

/** JSON nesting depth of items, which are in an array inside a page object. */
const itemDepth = 2;

export class ScanSplitter implements JsonSplitter {
  private depth = 0;
  private inString = false;
  private isEscaped = false;
  private inItems = false;
  private item = "";
  /** The current page without its items. */
  private page = "";

  constructor(
    private readonly maxChars: number,
    private readonly note: (text: string) => void,
  ) {}

  push(text: string): Parsed<readonly string[]> {
    const items: string[] = [];
    for (const char of text) {
      if (this.inItems) this.readInItems(char, items);
      else this.readInPage(char);
    }
    const isTooLong = Math.max(this.item.length, this.page.length) > this.maxChars;
    return isTooLong ? parseError(`a DynamoDB item has more than ${this.maxChars} characters`) : parsed(items);
  }

  end(): Parsed<readonly string[]> {
    if (this.depth !== 0) return parseError("unexpected end of DynamoDB scan output: is the file complete?");
    if (/"(?:LastEvaluatedKey|NextToken)"\s*:\s*["{]/.test(this.page))
      this.note("the DynamoDB scan has further pages, which are not in this file");
    return parsed([]);
  }

  private readInPage(char: string): void {
    if (this.depth === 0 && char === "{") this.page = "";
    this.inItems = this.depth === 1 && !this.inString && char === "[" && /"Items"\s*:\s*$/.test(this.page);
    this.page += char;
    this.track(char);
  }

  private readInItems(char: string, items: string[]): void {
    if (this.depth === itemDepth && !this.inString && (char === "," || char === "]")) {
      if (this.item.trim() !== "") items.push(this.item);
      this.item = "";
      this.inItems = char === ",";
    } else this.item += char;
    this.track(char);
  }

  private track(char: string): void {
    if (this.isEscaped) this.isEscaped = false;
    else if (char === '"') this.inString = !this.inString;
    else if (this.inString) this.isEscaped = char === "\\";
    else if (char === "{" || char === "[") this.depth++;
    else if (char === "}" || char === "]") this.depth--;
  }
}
