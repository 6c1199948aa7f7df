import assert from "node:assert/strict";
import { formatNames } from "../../../../src/data/validation/formats.js";
import { SchemaCheck } from "../../../../src/data/validation/table-schema.js";
import { codeIn, pageText, rowsIn } from "../../../project/docs/pages.js";

const examples: Record<(typeof formatNames)[number], { valid: string[]; invalid: string[] }> = {
  "date-time": { valid: ["2026-01-01T00:00:00Z", "2026-01-01T09:30:00.5+02:00"], invalid: ["2026-01-01T25:00:00Z"] },
  date: { valid: ["2024-02-29"], invalid: ["2026-02-29", "1/2/2026"] },
  time: { valid: ["09:30:00Z"], invalid: ["25:00:00Z"] },
  duration: { valid: ["P1D", "PT1H30M"], invalid: ["P", "1 day"] },
  email: { valid: ["kim@example.org", "a.b+c@mail.example.org"], invalid: ["kim", "kim@", "a b@example.org"] },
  hostname: { valid: ["example.org", "localhost"], invalid: ["-a.example.org", "a_b"] },
  ipv4: { valid: ["192.0.2.1"], invalid: ["192.0.2.256", "192.0.2"] },
  ipv6: { valid: ["2001:db8::1", "::1"], invalid: ["2001:db8:::1", "192.0.2.1"] },
  uri: { valid: ["https://example.org/a?b#c", "urn:isbn:0451450523"], invalid: ["/a/b", "https://example.org/a b"] },
  "uri-reference": { valid: ["/a/b", "https://example.org/"], invalid: ["a b", "\\a"] },
  uuid: { valid: ["3e4666bf-d5e5-4aa7-b8ce-cefe41c7568a"], invalid: ["3e4666bf-d5e5-4aa7-b8ce"] },
};

describe("a schema's formats", () => {
  const properties = Object.fromEntries(formatNames.map((format) => [format, { format }]));
  const schema = JSON.stringify({ properties });
  const keywordOf = (format: string, text: string): unknown =>
    new SchemaCheck(properties, schema).check({ [format]: text })?.detail?.keyword;

  it("are those that the manual lists", () => {
    const row = rowsIn(pageText("docs/develop/migrations.md")).find(([subject]) => subject === "`format`");
    assert.deepEqual(codeIn(row?.[1]), formatNames);
  });

  for (const format of formatNames)
    it(`${format} accepts valid text and rejects other text`, () => {
      const { valid = [], invalid = [] } = examples[format] ?? {};
      assert.ok(valid.length > 0 && invalid.length > 0);
      for (const text of valid) assert.equal(keywordOf(format, text), undefined, text);
      for (const text of invalid) assert.equal(keywordOf(format, text), "format", text);
    });
});
