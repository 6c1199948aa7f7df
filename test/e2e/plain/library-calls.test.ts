// The list of library calls is complete, and covers every data operation.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { Table } from "../../../cluster/client/table.js";
import { TransactionTable } from "../../../cluster/client/transaction-table.js";
import { dataOperationNames } from "../../../src/api/protocol/data-operations.js";
import { libraryCalls } from "./library-calls.js";

/** Only the declaration file says which methods are private. */
function publicMethods({ name, prototype }: { name: string; prototype: object }, file: string): string[] {
  const declarations = readFileSync(new URL(`../../../cluster/client/${file}.d.ts`, import.meta.url), "utf8");
  const [, body = ""] = declarations.split(new RegExp(`class ${name}\\b`));
  const [members = ""] = body.split("\n}");
  return Object.getOwnPropertyNames(prototype)
    .filter((method) => method !== "constructor" && !members.includes(`private ${method};`))
    .map((method) => `${name}.${method}`);
}

describe("the list of library calls", () => {
  it("has every method of tables and transactions", () => {
    const methods = [...publicMethods(Table, "table"), ...publicMethods(TransactionTable, "transaction-table")];
    const listed = Object.keys(libraryCalls).map((entry) => entry.replace(/ .*/, ""));
    assert.deepEqual(new Set(listed), new Set([...methods, "Client.transact"]));
  });

  it("uses every data operation", () => {
    const used = Object.values(libraryCalls).flatMap(({ requests }) => requests);
    assert.deepEqual(new Set(used), new Set(dataOperationNames));
  });
});
