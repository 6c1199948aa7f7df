// Settings, credentials and addresses are accepted in their common forms, and errors never quote their contents.

import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, type FaultError } from "../../../cluster/client/index.js";
import { readSettings } from "../../../cluster/platform/settings-file.js";
import { readCredentials } from "../../../cluster/runtime/credentials-file.js";
import { addressOfUrl } from "../../../cluster/runtime/nats-url.js";
import type { Result } from "../../../src/base/kernel/fault.js";

const secret = "s3cretpass";

function valueIn<T>(result: Result<T>): T {
  assert.ok(result.ok, result.ok ? "" : result.fault.message);
  return result.value;
}

function refused(result: Result<unknown>, why: RegExp): void {
  assert.ok(!result.ok, "it was taken");
  assert.equal(result.fault.code, "CONFIG");
  assert.match(result.fault.message, why);
  assert.ok(!result.fault.message.includes(secret), result.fault.message);
}

describe("settings and credentials files", () => {
  let folder = "";
  before(async () => {
    folder = await mkdtemp(join(tmpdir(), "foreshard-settings-"));
  });
  after(() => rm(folder, { recursive: true }));

  async function file(content: string | Buffer, name = "file.json"): Promise<string> {
    const path = join(folder, name);
    await writeFile(path, content);
    return path;
  }

  const settings = { nodes: 5, zones: ["a", "b"] };
  const json = JSON.stringify(settings, null, 2);
  const understood: readonly (readonly [string, string | Buffer, string?])[] = [
    ["JSON", json],
    ["JSON with a byte-order mark", `\ufeff${json}`],
    ["JSON with the line ends of Windows", json.replaceAll("\n", "\r\n")],
    ["JSON in UTF-16", Buffer.from(`\ufeff${json}`, "utf16le")],
    ["YAML", "# three zones\nnodes: 5\nzones: [a, b]\n", "file.yaml"],
    ["YAML under another name", "---\nnodes: 5\nzones:\n  - a\n  - b\n"],
  ];
  for (const [form, content, name] of understood) {
    it(`are read as ${form}`, async () => {
      assert.deepEqual(valueIn(await readSettings(await file(content, name), "{}")), settings);
    });
  }

  it("are rejected with the error position but without their contents", async () => {
    const wrong: readonly (readonly [string | Buffer, RegExp, string?])[] = [
      [`{"pass": ${secret}}`, /line 1, column 10/],
      [`{\n  "pass": "${secret}",\n}`, /line 3, column 1: trailing comma/],
      [`{\n  // ${secret}\n  "nodes": 3}`, /line 2, column 3: .*comments/],
      [" \n", /the input is empty/],
      [`pass: "${secret}\nnodes: 3`, /line \d, column \d+: invalid YAML/, "file.yml"],
      ["[1]", /single object/],
      [Buffer.from(`{"pass": "caf\u00e9 ${secret}"}`, "latin1"), /line 1 is not UTF-8.*iconv/],
    ];
    for (const [content, why, name] of wrong) refused(await readSettings(await file(content, name), "{}"), why);
    refused(await readSettings(join(folder, "absent"), "{}"), /absent: .*cannot be read/);
  });

  it("provide credentials as JSON, as a URL or in the NATS format", async () => {
    const shop = { kind: "logins", logins: { user: "shop", pass: secret } };
    for (const content of [
      `\ufeff{"user": "shop", "pass": "${secret}"}`,
      `{"username": "shop", "password": "${secret}"}`,
      `nats://shop:${secret}@10.0.0.5:4222\n`,
    ])
      assert.deepEqual(valueIn(await readCredentials(await file(content))), shop);
    const text = "-----BEGIN NATS USER JWT-----\nx\n------END NATS USER JWT------";
    assert.deepEqual(valueIn(await readCredentials(await file(text))), { kind: "text", text: `${text}\n` });
    const wrong: readonly (readonly [string, RegExp])[] = [
      [`{"user":"shop","pass":${secret}}`, /line 1, column 23/],
      [`{"user":"shop"}`, /pass is missing/],
      [`{"user":"shop","pass":"${secret}","node":{"user":"n"}}`, /node: pass is missing/],
      [`shop ${secret}`, /neither.* credentials file.* JSON/],
    ];
    for (const [content, why] of wrong) refused(await readCredentials(await file(content)), why);
  });
});

describe("addresses of a cluster", () => {
  it("are rejected without revealing the password", () => {
    for (const text of [
      `http://shop:${secret}@h`,
      `nats://shop:${secret}/x@h:1`,
      `nats://shop:${secret}#x@h:1`,
      `shop:${secret}`,
      `shop:${secret}@`,
      `nats://shop:${secret}@h:99999`,
    ])
      refused(addressOfUrl(text), /not a NATS address/);
  });

  it("may contain a literal % and be quoted", () => {
    const { user, pass, servers } = valueIn(addressOfUrl('"nats://shop:50%@h"'));
    assert.deepEqual({ user, pass, servers }, { user: "shop", pass: "50%", servers: ["h:4222"] });
  });

  it("require their TLS files to exist", async () => {
    const tls = { ca: "/nowhere/ca.pem" };
    await assert.rejects(connect({ servers: "127.0.0.1", tls }), /TLS file \/nowhere\/ca\.pem cannot be read/);
  });

  it("are required", async () => {
    const given: readonly unknown[] = [undefined, null, "", 7, {}, { servers: [] }, { servers: undefined }];
    for (const options of given)
      await assert.rejects(connect(options as string), (error: FaultError) => {
        assert.equal(error.code, "CONFIG");
        assert.match(error.message, /needs the address.* nats:/);
        return true;
      });
  });
});
