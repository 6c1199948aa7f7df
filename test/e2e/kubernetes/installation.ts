// One installation of the chart with running pods, a NATS server, and a client that writes continuously.

import assert from "node:assert/strict";
import { cp, mkdir, readFile, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parse } from "yaml";
import { type Client, connect, type NodeInfo, type ScalingInfo } from "../../../cluster/client/index.js";
import { findBinary } from "../../../cluster/nats-server/binary.js";
import { configText, type ServerSpec } from "../../../cluster/nats-server/config.js";
import { generateCredentials } from "../../../cluster/nats-server/credentials.js";
import { machineFiles } from "../../../cluster/nats-server/machines.js";
import { freePorts } from "../../../cluster/nats-server/ports.js";
import { until } from "../../../cluster/nats-server/until.js";
import { must } from "../../results.js";
import { programs } from "./container.js";
import type { ControlPlane, Metadata } from "./control-plane.js";
import { Kubelet } from "./kubelet.js";
import { type Running, startProcess } from "./processes.js";
import { chart } from "./readme.js";

/** Queries per second and node. It is low, so that little load causes a scale-out. */
export const capacity = 60;

/** Creates a namespace that admits only pods that meet the restricted Pod Security Standard. */
async function createNamespace(plane: ControlPlane, name: string): Promise<void> {
  const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
  await plane.call("POST", "/api/v1/namespaces", { metadata: { name, labels } });
}

export async function dataPodCount(plane: ControlPlane, namespace: string): Promise<number> {
  const path = `/apis/apps/v1/namespaces/${namespace}/statefulsets/foreshard-data`;
  return (await plane.call<{ spec: { replicas: number } }>("GET", path)).spec.replicas;
}

/** The uid of each object at a path of the API, by name. Objects that are being deleted are omitted. */
export async function uidsAt(plane: ControlPlane, path: string): Promise<Record<string, string>> {
  const { items } = await plane.call<{ items: readonly { metadata: Metadata }[] }>("GET", path);
  const present = items.filter(({ metadata }) => metadata.deletionTimestamp === undefined);
  return Object.fromEntries(present.map(({ metadata }) => [metadata.name, metadata.uid]));
}

export class Installation {
  readonly namespace = "foreshard";
  /** Each data pod that scale-in stopped, with its node's state just before the signal. */
  readonly scaledIn: { readonly pod: string; readonly replicas: number; readonly draining: boolean }[] = [];
  readonly acknowledged: number[] = [];
  private opened: { client?: Client; kubelet?: Kubelet; nats?: Running; server?: ServerSpec } = {};
  private writer: Promise<void> | undefined;
  private isWriting = true;
  private readonly valuesFile: string;
  /** A copy of the chart, in which the README's commands run. */
  private readonly workFolder: string;
  private readonly credsFile: string;

  constructor(
    private readonly plane: ControlPlane,
    private readonly folder: string,
  ) {
    this.valuesFile = join(folder, "values.json");
    this.workFolder = join(folder, "chart");
    this.credsFile = join(this.workFolder, "machines", "nats-0", "creds.json");
  }

  get client(): Client {
    return this.opened.client ?? assert.fail("the chart is not installed");
  }

  get kubelet(): Kubelet {
    return this.opened.kubelet ?? assert.fail("the chart is not installed");
  }

  private get server(): ServerSpec {
    return this.opened.server ?? assert.fail("the chart is not installed");
  }

  async install(...settings: readonly string[]): Promise<void> {
    const { plane, folder, namespace } = this;
    await cp(chart, this.workFolder, { recursive: true });
    await mkdir(dirname(this.credsFile), { recursive: true });
    await this.configureNats();
    await this.startNats();
    const [url, creds] = [`nats://127.0.0.1:${this.server.port}`, this.credsFile];
    await createNamespace(plane, namespace);
    await plane.client("kubectl", namespace, [
      "create",
      "secret",
      "generic",
      "foreshard-creds",
      `--from-file=${creds}`,
    ]);
    const options = { isolation: "threads", capacity, sampleInterval: "1s", logGroups: 4, streamCopies: 1 };
    const values = { nats: { servers: [url] }, options, autoscaling: { apiServer: plane.url } };
    await writeFile(this.valuesFile, JSON.stringify(values));
    this.opened.kubelet = new Kubelet(plane, folder, namespace, (pod) => this.noteStop(pod));
    await this.helm("install", settings);
    await this.until(
      "three machines",
      () => this.kubelet.ready().filter(({ name }) => /^foreshard-\d$/.test(name)).length === 3,
    );
    this.opened.client = await connect({ servers: url, creds, waitMs: 60_000 });
  }

  upgrade(...settings: readonly string[]): Promise<string> {
    return this.helm("upgrade", settings, "--reuse-values");
  }

  /** Runs a command of the README. The server's port stands in for the forwarded one. */
  async run(line: string): Promise<string> {
    const local = line
      .replace(/^npx foreshard /, `"${process.execPath}" "${programs.foreshard}" `)
      .replace("localhost:4222", `127.0.0.1:${this.server.port}`);
    const output = await this.plane.shell(local, this.workFolder);
    await this.plane.untilObserved(this.namespace);
    return output;
  }

  /** Acts as the NATS chart with nats-tls-values.yaml: restarts the server with the secrets that the file names. */
  async restartNatsWithTls(): Promise<void> {
    await this.writeTlsConfig(false);
    await this.opened.nats?.stop("SIGTERM", 30_000);
    await this.startNats();
  }

  /** Applies `verify: true` to new connections. */
  async requireClientCertificates(): Promise<void> {
    await this.writeTlsConfig(true);
    this.opened.nats?.signal("SIGHUP");
    await this.until("the server to verify clients", async () => {
      const reply = await fetch(`http://127.0.0.1:${this.server.monitorPort}/varz`);
      return JSON.parse(await reply.text()).tls_verify === true;
    });
  }

  /** Replaces the client with one that uses these files of the README's folder `machines`. */
  async reconnect(files: Readonly<Record<string, string>>): Promise<void> {
    const paths = Object.entries(files).map(([name, file]) => [name, join(this.workFolder, "machines", file)]);
    const address = { servers: `tls://127.0.0.1:${this.server.port}`, creds: this.credsFile };
    const previous = this.client;
    this.opened.client = await connect({ ...address, tls: Object.fromEntries(paths), waitMs: 120_000 });
    await previous.close();
  }

  /** Writes a new row five times a second. Requests may fail, because the tests kill and overload nodes. */
  startWriting(table: string): void {
    const write = async (): Promise<void> => {
      for (let key = 0; this.isWriting; key++) {
        const put = this.client.table(table).put(key, { key });
        await put.then(() => this.acknowledged.push(key)).catch(() => undefined);
        await pause(200);
      }
    };
    this.writer = write();
  }

  async stopWriting(): Promise<void> {
    this.isWriting = false;
    await this.writer;
  }

  podCount(): Promise<number> {
    return dataPodCount(this.plane, this.namespace);
  }

  claims(): Promise<Record<string, string>> {
    return uidsAt(this.plane, `/api/v1/namespaces/${this.namespace}/persistentvolumeclaims`);
  }

  async node(pod: string): Promise<NodeInfo | undefined> {
    return (await this.client.cluster.nodes()).nodes.find(({ id }) => id === `${pod}-n1`);
  }

  async scaling(): Promise<ScalingInfo | undefined> {
    return (await this.client.cluster.plan())[0]?.scaling;
  }

  /** Waits for a condition. A request that fails, as during a failover, counts as not yet. */
  async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const isDone = async (): Promise<boolean> => this.kubelet.errors.length > 0 || holds();
    const held = await until(() => isDone().catch(() => false), 120_000, 250);
    assert.deepEqual(this.kubelet.errors, []);
    if (held) return;
    const state = await Promise.allSettled([this.scaling(), this.opened.client?.cluster.nodes()]);
    assert.fail(`timed out waiting for ${what}\n${JSON.stringify(state)}\n${this.kubelet.logs()}`);
  }

  async close(): Promise<void> {
    await this.stopWriting();
    await this.opened.kubelet?.stop();
    await this.opened.client?.close();
    await this.stopNats();
  }

  async stopNats(): Promise<void> {
    await this.opened.nats?.stop();
  }

  private helm(verb: string, settings: readonly string[], ...flags: readonly string[]): Promise<string> {
    const values = verb === "install" ? [`--values=${this.valuesFile}`] : [];
    const args = [verb, "foreshard", chart, ...values, ...settings.map((one) => `--set=${one}`), ...flags];
    return this.plane.client("helm", this.namespace, args);
  }

  /** A pod within the replica count is only being replaced. */
  private async noteStop(pod: string): Promise<void> {
    const ordinal = /^foreshard-data-(\d+)$/.exec(pod)?.[1];
    if (ordinal === undefined || Number(ordinal) < (await this.podCount())) return;
    await this.until(`the state of ${pod}`, async () => {
      const { replicas = 0, draining = false } = (await this.node(pod)) ?? {};
      this.scaledIn.push({ pod, replicas, draining });
      return true;
    });
  }

  /** One server, with the accounts and the credentials that `foreshard machines` generates. */
  private async configureNats(): Promise<void> {
    const { folder } = this;
    const [port = 0, monitorPort = 0] = await freePorts(2);
    const credentials = generateCredentials();
    const server = { port, monitorPort, folder, durability: "always", maxFileBytes: 4 * 2 ** 30 } as const;
    const machines = [{ name: "nats", address: "127.0.0.1" }];
    const files = machineFiles({ ...server, machines, routePort: 0 }, credentials);
    await writeFile(this.credsFile, files.find(({ path }) => path.endsWith("creds.json"))?.text ?? "", { mode: 0o600 });
    this.opened.server = { ...server, name: "nats", credentials, seats: [], streamImports: "all" };
    await writeFile(join(folder, "nats.conf"), configText(this.server));
  }

  private async startNats(): Promise<void> {
    const binary = must(await findBinary(undefined));
    this.opened.nats = startProcess([binary.path, "-c", join(this.folder, "nats.conf")], join(this.folder, "nats.log"));
  }

  /** The keys are the defaults of the NATS chart. */
  private async writeTlsConfig(isMutual: boolean): Promise<void> {
    const { tlsCA, config } = parse(await readFile(join(chart, "nats-tls-values.yaml"), "utf8"));
    const { secretName, merge } = config.nats.tls;
    const tls = {
      cert_file: await this.secretFile(secretName, "tls.crt"),
      key_file: await this.secretFile(secretName, "tls.key"),
      ca_file: await this.secretFile(tlsCA.secretName, "ca.crt"),
      ...merge,
      ...(isMutual && { verify: true }),
    };
    await writeFile(join(this.folder, "nats.conf"), JSON.stringify({ ...JSON.parse(configText(this.server)), tls }));
  }

  private async secretFile(secret: string, key: string): Promise<string> {
    const path = `/api/v1/namespaces/${this.namespace}/secrets/${secret}`;
    const { data } = await this.plane.call<{ data: Record<string, string> }>("GET", path);
    const file = join(this.folder, key);
    await writeFile(file, atob(data[key] ?? assert.fail(`${secret} has no ${key}`)), { mode: 0o600 });
    return file;
  }
}
