// Runs etcd, kube-apiserver and kube-controller-manager on loopback. Every client is given this server's kubeconfig.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { generateKeyPairSync, randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, writeFile } from "node:fs/promises";
import { request } from "node:https";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { promisify } from "node:util";
import { freePorts } from "../../../cluster/nats-server/ports.js";
import { until } from "../../../cluster/nats-server/until.js";
import { logTail, type Running, startProcess } from "./processes.js";

const tools = ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubectl", "helm"] as const;
type Tool = (typeof tools)[number];

function find(tool: Tool): string | undefined {
  return (process.env.PATH ?? "")
    .split(delimiter)
    .map((folder) => join(folder, tool))
    .find((path) => existsSync(path));
}

export function missingTools(): readonly string[] {
  return tools.filter((tool) => find(tool) === undefined);
}

export interface Metadata {
  readonly name: string;
  readonly uid: string;
  readonly deletionTimestamp?: string;
}

export class ControlPlane {
  url = "";
  readonly caFile: string;
  private readonly kubeconfig: string;
  private readonly token = randomBytes(16).toString("hex");
  private readonly running: Running[] = [];

  constructor(private readonly folder: string) {
    this.caFile = join(folder, "certs", "apiserver.crt");
    this.kubeconfig = join(folder, "kubeconfig");
  }

  async start(): Promise<void> {
    const [etcd, peer, port] = (await freePorts(3)).map((free) => `127.0.0.1:${free}`);
    this.url = `https://${port}`;
    const [key, tokens] = [join(this.folder, "accounts.key"), join(this.folder, "tokens.csv")];
    const { privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
    await writeFile(key, privateKey.export({ type: "sec1", format: "pem" }));
    await writeFile(tokens, `${this.token},admin,admin,system:masters\n`);
    await this.writeKubeconfig();
    this.run("etcd", {
      "data-dir": join(this.folder, "etcd"),
      "listen-client-urls": `http://${etcd}`,
      "advertise-client-urls": `http://${etcd}`,
      "listen-peer-urls": `http://${peer}`,
      "initial-advertise-peer-urls": `http://${peer}`,
      "initial-cluster": `default=http://${peer}`,
    });
    this.run("kube-apiserver", {
      "etcd-servers": `http://${etcd}`,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      "secure-port": new URL(this.url).port,
      "cert-dir": join(this.folder, "certs"),
      "token-auth-file": tokens,
      "authorization-mode": "RBAC",
      "service-account-key-file": key,
      "service-account-signing-key-file": key,
      "service-account-issuer": this.url,
      "service-cluster-ip-range": "10.96.0.0/24",
      "endpoint-reconciler-type": "none",
    });
    const isReady = async (): Promise<boolean> => (await this.send("GET", "/readyz").catch(() => null))?.status === 200;
    assert.ok(await until(isReady, 120_000, 250), logTail(join(this.folder, "kube-apiserver.log")));
    this.run("kube-controller-manager", {
      kubeconfig: this.kubeconfig,
      "secure-port": "0",
      "leader-elect": "false",
      controllers: "statefulset,deployment,replicaset,serviceaccount,garbagecollector,pvc-protection",
    });
  }

  /** Starts the real scheduler with its rules for affinity and spread. Test hosts have no resources and no volumes. */
  async startScheduler(): Promise<Running> {
    const names = ["PrioritySort", "InterPodAffinity", "PodTopologySpread", "DefaultBinder"];
    const config = {
      apiVersion: "kubescheduler.config.k8s.io/v1",
      kind: "KubeSchedulerConfiguration",
      clientConnection: { kubeconfig: this.kubeconfig },
      leaderElection: { leaderElect: false },
      podMaxBackoffSeconds: 1,
      profiles: [{ plugins: { multiPoint: { disabled: [{ name: "*" }], enabled: names.map((name) => ({ name })) } } }],
    };
    const file = join(this.folder, "scheduler.json");
    await writeFile(file, JSON.stringify(config));
    return this.run("kube-scheduler", { config: file, "secure-port": "0" });
  }

  async stop(): Promise<void> {
    await Promise.all(this.running.map((process) => process.stop()));
  }

  /** Runs a client with `input` on stdin, and returns its output. Rejects if it fails. */
  async client(tool: "helm" | "kubectl", namespace: string, args: readonly string[], input = ""): Promise<string> {
    const all = [`--kubeconfig=${this.kubeconfig}`, `--namespace=${namespace}`, ...args];
    const run = promisify(execFile)(find(tool) ?? tool, all, { env: { HOME: this.folder } });
    run.child.stdin?.on("error", () => undefined).end(input);
    const { stdout, stderr } = await run;
    return stdout + stderr;
  }

  /** Runs a command line as a user would, and returns its output. Rejects if it fails. */
  async shell(line: string, cwd = this.folder): Promise<string> {
    const env = { HOME: this.folder, KUBECONFIG: this.kubeconfig, PATH: process.env.PATH };
    return (await promisify(execFile)("/bin/sh", ["-c", line], { cwd, env })).stdout;
  }

  /** Waits until the controller has seen the latest StatefulSets, so that the pods it creates match them. */
  async untilObserved(namespace: string): Promise<void> {
    type Sets = { items: readonly { metadata: { generation: number }; status: { observedGeneration?: number } }[] };
    const isObserved = async (): Promise<boolean> => {
      const { items } = await this.call<Sets>("GET", `/apis/apps/v1/namespaces/${namespace}/statefulsets`);
      return items.every(({ metadata, status }) => status.observedGeneration === metadata.generation);
    };
    assert.ok(await until(isObserved, 120_000, 100), "the StatefulSets were not observed");
  }

  /** Calls the API as an administrator. Rejects unless it succeeds. */
  async call<T>(method: string, path: string, body?: object): Promise<T> {
    const reply = await this.send(method, path, body);
    if (reply.status >= 300) throw Object.assign(new Error(`${method} ${path}: ${reply.body}`), reply);
    return JSON.parse(reply.body);
  }

  private async send(method: string, path: string, body?: object): Promise<{ status: number; body: string }> {
    const type = method === "PATCH" ? "application/merge-patch+json" : "application/json";
    const content = body === undefined ? "" : JSON.stringify(body);
    const headers = { Authorization: `Bearer ${this.token}`, "Content-Type": type, "Content-Length": content.length };
    const ca = await readFile(this.caFile);
    return new Promise((resolve, reject) => {
      request(`${this.url}${path}`, { method, headers, ca }, (response) => {
        text(response).then((reply) => resolve({ status: response.statusCode ?? 500, body: reply }), reject);
      })
        .on("error", reject)
        .end(content);
    });
  }

  private run(tool: Tool, flags: Readonly<Record<string, string>>): Running {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const started = startProcess([find(tool) ?? tool, ...args], join(this.folder, `${tool}.log`));
    this.running.push(started);
    return started;
  }

  private writeKubeconfig(): Promise<void> {
    const config = {
      apiVersion: "v1",
      kind: "Config",
      clusters: [{ name: "test", cluster: { server: this.url, "certificate-authority": this.caFile } }],
      users: [{ name: "test", user: { token: this.token } }],
      contexts: [{ name: "test", context: { cluster: "test", user: "test" } }],
      "current-context": "test",
    };
    return writeFile(this.kubeconfig, JSON.stringify(config), { mode: 0o600 });
  }
}
