// The AWS settings, with the real SDK against servers and a proxy on loopback.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { disconnect } from "../../../../cluster/backup/storage/s3-client.js";
import { putObject } from "../../../../cluster/backup/storage/s3-objects.js";
import { drawCertificates } from "../../../e2e/certificates.js";
import { isolated } from "./memory-bucket.js";

const portOf = (server: Server): number => (server.address() as AddressInfo).port;

describe("the connection to S3", () => {
  const { env } = process;
  const [uploads, tunnels]: [IncomingMessage[], IncomingMessage[]] = [[], []];
  const accept: RequestListener = (request, reply) => {
    uploads.push(request);
    request.resume().on("end", () => reply.writeHead(200, { etag: '"1"' }).end());
  };
  const [plain, proxy] = [createServer(accept), createServer()];
  let secure: Server;
  let [folder, ca] = ["", ""];

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "foreshard-s3-"));
    const certificates = (await drawCertificates(folder)) ?? assert.fail("this test needs openssl");
    const { cert, key } = certificates.byAddress;
    ca = certificates.ca;
    secure = createSecureServer({ cert: readFileSync(cert), key: readFileSync(key) }, accept);
    proxy.on("connect", (request: IncomingMessage, socket) => {
      tunnels.push(request);
      if (request.headers["proxy-authorization"] !== `Basic ${btoa("kim:p@ss")}`)
        return void socket.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
      const upstream = connect(portOf(secure), "127.0.0.1", () => socket.write("HTTP/1.1 200 OK\r\n\r\n"));
      for (const [from, to] of [
        [socket, upstream],
        [upstream, socket],
      ] as const)
        from.on("error", () => to.destroy()).pipe(to);
    });
    await Promise.all([plain, proxy, secure].map((server) => once(server.listen(0, "127.0.0.1"), "listening")));
  });
  after(() => {
    for (const server of [plain, proxy, secure]) server?.close().closeAllConnections();
    rmSync(folder, { recursive: true, force: true });
  });

  async function upload(settings: NodeJS.ProcessEnv): Promise<IncomingMessage> {
    [uploads.length, tunnels.length] = [0, 0];
    process.env = {
      ...isolated,
      AWS_ENDPOINT_URL: `https://127.0.0.1:${portOf(secure)}`,
      AWS_MAX_ATTEMPTS: "1",
      ...settings,
    };
    disconnect();
    await putObject("s3://backups/shop/x", Buffer.from("content")).finally(() => {
      disconnect();
      process.env = env;
    });
    return uploads[0] ?? assert.fail();
  }

  it("trusts the CA in AWS_CA_BUNDLE, and names that setting otherwise", async () => {
    await upload({ AWS_CA_BUNDLE: ca });
    await assert.rejects(upload({}), /set AWS_CA_BUNDLE to the certificate/);
    await assert.rejects(upload({ AWS_CA_BUNDLE: join(folder, "absent") }), /absent .*\(ENOENT\).* AWS/);
    await assert.rejects(upload({ AWS_CA_BUNDLE: "/dev/null" }), /holds no certificate/);
  });

  it("goes through HTTPS_PROXY, except to the hosts in NO_PROXY", async () => {
    const address = `127.0.0.1:${portOf(proxy)}`;
    const settings = { AWS_CA_BUNDLE: ca, HTTPS_PROXY: `http://kim:p%40ss@${address}` };
    for (const [NO_PROXY, count] of [
      ["", 1],
      ["example.org,27.0.0.1", 1],
      ["example.org, 127.0.0.1", 0],
      ["*", 0],
    ] as const) {
      await upload({ ...settings, NO_PROXY });
      assert.deepEqual(
        tunnels.map(({ url }) => url),
        Array(count).fill(`127.0.0.1:${portOf(secure)}`),
        NO_PROXY,
      );
    }
    await assert.rejects(upload({ HTTPS_PROXY: settings.HTTPS_PROXY }), /set AWS_CA_BUNDLE/);
    await assert.rejects(upload({ ...settings, HTTPS_PROXY: address }), /of HTTPS_PROXY failed: .* status 407/);
    await assert.rejects(upload({ ...settings, HTTPS_PROXY: `socks5://${address}` }), /not .*an HTTP proxy/);
  });

  it("uses path-style addresses for the endpoint_url of a profile", async () => {
    const AWS_CONFIG_FILE = join(folder, "config");
    writeFileSync(AWS_CONFIG_FILE, `[default]\nendpoint_url = http://localhost:${portOf(plain)}\n`);
    const { url } = await upload({ AWS_CONFIG_FILE, AWS_ENDPOINT_URL: undefined });
    assert.match(url ?? "", /^\/backups\/shop\/x/);
  });

  it("sends a Content-MD5, and the SDK's checksum only on request", async () => {
    const { headers } = await upload({ AWS_CA_BUNDLE: ca });
    const md5 = createHash("md5").update("content").digest("base64");
    assert.deepEqual([headers["content-md5"], headers["x-amz-checksum-crc32"]], [md5, undefined]);
    const asked = await upload({ AWS_CA_BUNDLE: ca, AWS_REQUEST_CHECKSUM_CALCULATION: "WHEN_SUPPORTED" });
    assert.ok(asked.headers["x-amz-checksum-crc32"]);
  });
});
