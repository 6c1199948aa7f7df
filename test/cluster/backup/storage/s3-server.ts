// A real S3 server (SeaweedFS) on loopback, behind a proxy that can inject faults.

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { S3 } from "@aws-sdk/client-s3";
import { freePorts } from "../../../../cluster/nats-server/ports.js";
import { until } from "../../../../cluster/nats-server/until.js";

export const bucket = "backups";
const [accessKeyId, secretAccessKey] = ["tester", "a secret for tests"];
const services = ["master", "volume", "filer", "s3"];

/** `lostReply` and `shortReply` reach the server; the others do not. */
export type S3Fault = "throttled" | "conflict" | "brokenRequest" | "lostReply" | "shortReply";

export class S3Server {
  faultOf: (method: string, url: string) => S3Fault | undefined = () => undefined;
  /** Bypasses the proxy. */
  readonly s3: S3;
  private readonly proxy: Server = createServer((incoming, outgoing) => this.forward(incoming, outgoing));

  private constructor(
    private readonly child: ChildProcess,
    private readonly port: number,
  ) {
    const credentials = { accessKeyId, secretAccessKey };
    this.s3 = new S3({ endpoint: `http://127.0.0.1:${port}`, region: "us-east-1", forcePathStyle: true, credentials });
  }

  /** `host` is the address of the proxy. */
  static async start(folder: string, host = "127.0.0.1"): Promise<S3Server> {
    const config = join(folder, "s3.json");
    const credentials = [{ accessKey: accessKeyId, secretKey: secretAccessKey }];
    await writeFile(config, JSON.stringify({ identities: [{ name: "tester", credentials, actions: ["Admin"] }] }));
    const ports = await freePorts(2 * services.length);
    const args = [
      ...["server", `-dir=${folder}`, "-ip=127.0.0.1", "-master.telemetry=false", "-master.volumeSizeLimitMB=64"],
      ...["-volume.max=32", "-volume.minFreeSpace=10MiB", "-s3", `-s3.config=${config}`, "-s3.port.iceberg=0"],
      ...["filer", "s3"].map((name) => `-${name}.localSocket=${join(folder, `${name}.sock`)}`),
      ...services.flatMap((name, at) => [`-${name}.port=${ports[at]}`, `-${name}.port.grpc=${ports.at(-1 - at)}`]),
    ];
    const server = new S3Server(spawn("weed", args, { cwd: folder, stdio: "ignore" }), ports[3] ?? 0);
    const isWritable = async (): Promise<boolean> => {
      await server.s3.createBucket({ Bucket: bucket }).catch(() => undefined);
      return server.put("ready", Buffer.from("yes")).then(Boolean, () => false);
    };
    await once(server.proxy.listen(0, host), "listening");
    if (await until(isWritable, 120_000, 250)) return server;
    await server.stop();
    assert.fail("SeaweedFS did not start");
  }

  /** Explicit settings, with every other source of credentials switched off. */
  get environment(): Record<string, string> {
    const { address, port } = this.proxy.address() as AddressInfo;
    return {
      AWS_ENDPOINT_URL_S3: `http://${address}:${port}`,
      AWS_REGION: "us-east-1",
      AWS_ACCESS_KEY_ID: accessKeyId,
      AWS_SECRET_ACCESS_KEY: secretAccessKey,
      AWS_EC2_METADATA_DISABLED: "true",
      AWS_CONFIG_FILE: "/dev/null",
      AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
    };
  }

  put(key: string, body: Buffer): Promise<object> {
    return this.s3.putObject({ Bucket: bucket, Key: key, Body: body });
  }

  /** The contents of the objects below a prefix, by key. */
  async objects(prefix: string): Promise<Map<string, Buffer>> {
    const objects = new Map<string, Buffer>();
    for (const { Key = "" } of (await this.s3.listObjectsV2({ Bucket: bucket, Prefix: `${prefix}/` })).Contents ?? []) {
      const { Body } = await this.s3.getObject({ Bucket: bucket, Key });
      objects.set(Key, Buffer.from((await Body?.transformToByteArray()) ?? []));
    }
    return objects;
  }

  async stop(): Promise<void> {
    this.s3.destroy();
    this.proxy.close().closeAllConnections();
    if (this.child.kill("SIGKILL")) await once(this.child, "exit");
  }

  private forward(incoming: IncomingMessage, outgoing: ServerResponse): void {
    const { method = "", url: path = "", headers, socket } = incoming;
    const fault = this.faultOf(method, path);
    if (fault === "brokenRequest") return void socket.destroy();
    if (fault === "throttled" || fault === "conflict") {
      const [status, code] = fault === "throttled" ? [503, "SlowDown"] : [409, "ConditionalRequestConflict"];
      return void incoming
        .resume()
        .on("end", () => outgoing.writeHead(status).end(`<Error><Code>${code}</Code></Error>`));
    }
    const upstream = request({ host: "127.0.0.1", port: this.port, method, path, headers, agent: false }, (reply) => {
      if (fault === "lostReply") return void socket.destroy();
      outgoing.writeHead(reply.statusCode ?? 500, reply.headers);
      if (fault !== "shortReply") return void reply.pipe(outgoing);
      reply.once("data", (data: Buffer) => outgoing.write(data.subarray(0, 1), () => socket.destroy()));
    });
    incoming.pipe(upstream.on("error", () => socket.destroy()));
  }
}
