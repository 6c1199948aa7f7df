import assert from "node:assert/strict";
import { Ajv2020 } from "ajv/dist/2020.js";
import { configSchema } from "../../../scripts/schemas/options.js";
import { declaredOptions, decodeValues, namedAsOptions } from "../../../src/api/options/derived.js";

describe("the schema of the configuration file", () => {
  function verdicts(file: Record<string, unknown>): boolean[] {
    const named = namedAsOptions(file);
    return [ajv.validate("config", file), named.ok && decodeValues(named.value).ok];
  }
  const ajv = new Ajv2020({ strict: true });
  before(() => void ajv.addSchema(configSchema(), "config"));

  it("accepts every default and a typical file, as the decoder does", () => {
    const defaults = declaredOptions.filter(([, option]) => "default" in option && option.type.placeholder !== "");
    assert.ok(defaults.length > 15);
    for (const [name, option] of defaults) assert.deepEqual(verdicts({ [name]: option.default }), [true, true], name);
    const users = [{ user: "bob", pass: "long enough", publish: ["foreshard.query.>"] }];
    const file = { $schema: "config.json", zones: ["a", "b"], capacity: [500, "50%"], holdVersion: true, users };
    assert.deepEqual(verdicts(file), [true, true]);
  });

  it("rejects what the decoder rejects", () => {
    for (const file of [{ nods: 3 }, { nodes: 65 }, { natsServers: 2 }, { zones: [] }, { users: [{ user: "bob" }] }])
      assert.deepEqual(verdicts(file), [false, false], JSON.stringify(file));
  });
});
