// The lists of docs/operate/security.md must match the code.

import assert from "node:assert/strict";
import { operationNames, operationOf } from "../../../src/api/protocol/operations.js";
import { userOperations } from "../../../src/api/protocol/user-operations.js";
import { codeIn, pageText, rowsUnder } from "./pages.js";

const page = pageText("docs/operate/security.md");

describe("the security page", () => {
  it("lists every role", () => {
    const listed = rowsUnder(page, "Users").map(([cell]) => codeIn(cell)[0]);
    assert.deepEqual(listed.sort(), userOperations.addUser.body.shape.role.options.toSorted());
  });

  it("names every operation that is called like a change, but is not audited", () => {
    const change =
      /^(add|alter|cancel|clear|create|drop|hold|import|pause|put|release|remove|report|revoke|rotate|set)[A-Z]/;
    const unaudited = operationNames.filter((op) => change.test(op) && operationOf(op).audited === undefined);
    const section = page.split("## Audit log")[1]?.split("\n## ")[0];
    assert.deepEqual(
      codeIn(section)
        .filter((code) => change.test(code))
        .sort(),
      unaudited.sort(),
    );
  });

  it("is right that no password is audited", () => {
    const withPassword = operationNames.filter((op) => "pass" in operationOf(op).body.shape);
    assert.ok(withPassword.length > 0);
    for (const op of withPassword) assert.ok(!operationOf(op).audited?.includes("pass"), op);
  });
});
