// What Pydantic 2.13 generates for a model with the field `v`, with a valid and an invalid value.

import type { Value } from "../../../../src/data/query/query.js";

export const pydanticModels: Readonly<Record<string, readonly [schema: string, valid: Value, invalid: Value]>> = {
  "a tagged union": [
    '{"$defs":{"Cat":{"properties":{"kind":{"const":"cat","title":"Kind","type":"string"}},"required":["kind"],"title":"Cat","type":"object"},"Dog":{"properties":{"kind":{"const":"dog","title":"Kind","type":"string"}},"required":["kind"],"title":"Dog","type":"object"}},"properties":{"v":{"discriminator":{"mapping":{"cat":"#/$defs/Cat","dog":"#/$defs/Dog"},"propertyName":"kind"},"oneOf":[{"$ref":"#/$defs/Cat"},{"$ref":"#/$defs/Dog"}],"title":"V"}},"required":["v"],"title":"M","type":"object"}',
    { kind: "dog" },
    { kind: "cow" },
  ],
  Decimal: [
    '{"properties":{"v":{"anyOf":[{"type":"number"},{"pattern":"^(?!^[-+.]*$)[+-]?0*\\\\d*\\\\.?\\\\d*$","type":"string"}],"title":"V"}},"required":["v"],"title":"M","type":"object"}',
    "-12.50",
    "+.",
  ],
  condecimal: [
    '{"properties":{"v":{"anyOf":[{"type":"number"},{"pattern":"^(?!^[-+.]*$)[+-]?0*(?:\\\\d{0,3}|(?=[\\\\d.]{1,6}0*$)\\\\d{0,3}\\\\.\\\\d{0,2}0*$)","type":"string"}],"title":"V"}},"required":["v"],"title":"M","type":"object"}',
    "123.45",
    ".",
  ],
  UUID4: [
    '{"properties":{"v":{"format":"uuid4","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "3e4666bf-d5e5-4aa7-b8ce-cefe41c7568a",
    "3e4666bf-d5e5-1aa7-b8ce-cefe41c7568a",
  ],
  HttpUrl: [
    '{"properties":{"v":{"format":"uri","maxLength":2083,"minLength":1,"title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "https://example.org/",
    "x",
  ],
  bytes: [
    '{"properties":{"v":{"format":"binary","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "abc",
    1,
  ],
  SecretStr: [
    '{"properties":{"v":{"format":"password","title":"V","type":"string","writeOnly":true}},"required":["v"],"title":"M","type":"object"}',
    "***",
    1,
  ],
  Path: [
    '{"properties":{"v":{"format":"path","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "/tmp",
    1,
  ],
  IPvAnyAddress: [
    '{"properties":{"v":{"format":"ipvanyaddress","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "::1",
    1,
  ],
  IPv4Network: [
    '{"properties":{"v":{"format":"ipv4network","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "192.0.2.0/24",
    1,
  ],
  datetime: [
    '{"properties":{"v":{"format":"date-time","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "2026-01-01T00:00:00Z",
    "x",
  ],
  timedelta: [
    '{"properties":{"v":{"format":"duration","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "P1DT2H",
    "x",
  ],
  tuple: [
    '{"properties":{"v":{"maxItems":2,"minItems":2,"prefixItems":[{"type":"integer"},{"type":"string"}],"title":"V","type":"array"}},"required":["v"],"title":"M","type":"object"}',
    [1, "a"],
    ["a", 1],
  ],
  set: [
    '{"properties":{"v":{"items":{"type":"integer"},"title":"V","type":"array","uniqueItems":true}},"required":["v"],"title":"M","type":"object"}',
    [1, 2],
    [1, 1],
  ],
  Json: [
    '{"properties":{"v":{"contentMediaType":"application/json","contentSchema":{"type":"integer"},"title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "1",
    1,
  ],
  Pattern: [
    '{"properties":{"v":{"format":"regex","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "a+",
    1,
  ],
  Base64Bytes: [
    '{"properties":{"v":{"format":"base64","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "YQ==",
    1,
  ],
  PostgresDsn: [
    '{"properties":{"v":{"format":"multi-host-uri","minLength":1,"title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "postgres://a,b/c",
    "",
  ],
  Fraction: [
    '{"properties":{"v":{"format":"fraction","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "1/3",
    1,
  ],
  ByteSize: [
    '{"properties":{"v":{"anyOf":[{"pattern":"^\\\\s*(\\\\d*\\\\.?\\\\d+)\\\\s*(\\\\w+)?","type":"string"},{"minimum":0,"type":"integer"}],"title":"V"}},"required":["v"],"title":"M","type":"object"}',
    "1 KiB",
    "KiB",
  ],
  FilePath: [
    '{"properties":{"v":{"format":"file-path","title":"V","type":"string"}},"required":["v"],"title":"M","type":"object"}',
    "/a",
    1,
  ],
  dict: [
    '{"properties":{"v":{"additionalProperties":{"type":"integer"},"propertyNames":{"format":"uuid"},"title":"V","type":"object"}},"required":["v"],"title":"M","type":"object"}',
    { "3e4666bf-d5e5-4aa7-b8ce-cefe41c7568a": 1 },
    { a: 1 },
  ],
};
