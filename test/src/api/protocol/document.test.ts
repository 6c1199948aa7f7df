import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { dataOperationNames } from "../../../../src/api/protocol/data-operations.js";
import { operationNames } from "../../../../src/api/protocol/operations.js";
import { limits } from "../../../../src/base/config/limits.js";
import { faultCodes } from "../../../../src/base/kernel/fault.js";
import { codeIn, pageText, rowsIn, rowsUnder } from "../../../project/docs/pages.js";

/** The reference is the contract with other languages: it must say what the code does. */
describe("the protocol's reference", () => {
  const page = (name: string): string => pageText(`docs/reference/${name}.md`);

  it("lists every fault code with how to treat it", () => {
    const listed = rowsIn(pageText("docs/PROTOCOL.md")).map(([code, again]) => [codeIn(code)[0], again]);
    assert.deepEqual(listed, Object.entries(faultCodes));
  });

  it("quotes every limit as it is", () => {
    for (const [name, value] of rowsIn(page("limits"))) {
      const [limit = ""] = codeIn(name);
      assert.ok(Object.hasOwn(limits, limit), `there is a limit ${limit}`);
      assert.equal(Number(value?.replaceAll(",", "")), limits[limit as keyof typeof limits], limit);
    }
  });

  it("lists every operation on a table, with the fields that its decoder takes", async () => {
    const rows = rowsUnder(page("protocol"), "Operations on a table");
    assert.deepEqual(rows.map(([op]) => codeIn(op)[0]).sort(), [...dataOperationNames].sort());
    const schemas = JSON.parse(
      await readFile(new URL("../../../../../docs/schemas/data.json", import.meta.url), "utf8"),
    );
    for (const [op, body] of rows) {
      const [name = ""] = codeIn(op);
      const [fields = ""] = codeIn(body);
      const top = fields
        .slice(1, -1)
        .replaceAll(/\[[^\]]*\]/g, "")
        .split(",")
        .map((field) => field.replace(/[?:].*/, "").trim());
      const known = Object.keys(schemas.$defs[`${name}Request`].properties);
      assert.deepEqual([...top, "deadlineMs"].sort(), known.sort(), name);
    }
  });

  it("lists every operation on the cluster", () => {
    const listed = rowsIn(page("cluster-operations")).flatMap(([op]) => codeIn(op));
    assert.deepEqual(listed.sort(), [...operationNames].sort());
  });
});
