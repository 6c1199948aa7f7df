// The TLS versions that docs/operate/security.md lists.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { createConnection } from "node:net";
import { connect } from "node:tls";
import { pageText } from "../project/docs/pages.js";
import { drawCertificates } from "./certificates.js";
import { GuardedCluster } from "./guarded-cluster.js";

describe("a cluster with TLS", function () {
  this.timeout(120_000);
  const guarded = new GuardedCluster();
  after(() => guarded.close());

  it("accepts each version that the manual lists", async () => {
    assert.match(pageText("docs/operate/security.md"), /TLS 1\.2 and 1\.3 are accepted/);
    const { ca, server } = (await drawCertificates(await guarded.folder())) ?? assert.fail("openssl is required");
    await guarded.begin({ nodes: 1, tlsCa: ca, tlsCert: server.cert, tlsKey: server.key });
    const { hostname: host, port } = new URL(guarded.cluster.natsUrl);
    const files = { ca: await readFile(ca), cert: await readFile(server.cert), key: await readFile(server.key) };
    for (const version of ["TLSv1.2", "TLSv1.3"] as const) {
      const socket = createConnection(Number(port), host);
      // NATS greets in plain text before the handshake.
      await once(socket, "data");
      const secured = connect({ socket, host, ...files, minVersion: version, maxVersion: version });
      await once(secured, "secureConnect");
      assert.equal(secured.getProtocol(), version);
      secured.destroy();
    }
  });
});
