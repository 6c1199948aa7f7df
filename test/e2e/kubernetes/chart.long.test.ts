// Tests the Helm chart and `foreshard controller` against a real API server, StatefulSet controller and scheduler.

import assert from "node:assert/strict";
import { cp, mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { until } from "../../../cluster/nats-server/until.js";
import { ControlPlane, missingTools } from "./control-plane.js";
import { Hosts } from "./hosts.js";
import { capacity, dataPodCount, Installation, uidsAt } from "./installation.js";
import { chart, commandsUnder } from "./readme.js";

const manifests = new URL("../../../../test/compat/fixtures/0.2/kubernetes.yaml", import.meta.url);
const [data0, data1] = ["foreshard-data-0", "foreshard-data-1"] as const;

describe("the Helm chart", function () {
  this.timeout(400_000);
  let folder: string | undefined;
  let plane: ControlPlane;

  before(async function () {
    const missing = missingTools();
    if (missing.length > 0) {
      console.warn(`\nSkipping the Kubernetes tests: ${missing.join(", ")} not on the PATH; see .ci/kubernetes-tools`);
      this.skip();
    }
    folder = await mkdtemp(join(tmpdir(), "foreshard-kubernetes-"));
    plane = new ControlPlane(folder);
    await plane.start();
  });
  after(async () => {
    if (folder === undefined) return;
    await plane.stop();
    await rm(folder, { recursive: true, force: true });
  });

  it("rejects bad values", async () => {
    const rejected: Readonly<Record<string, RegExp>> = {
      "machines.replicas=2": /schema.*replicas/s,
      "autoscaling.maxPods=-1": /schema.*maxPods/s,
      "autoscaling.maxPod=3": /schema.*maxPod/s,
      "data.replicas=0": /schema.*replicas/s,
      "data.storage=plenty": /schema.*storage/s,
      "nats.servers={127.0.0.1}": /schema.*servers/s,
      "autoscaling.minPods=7": /minPods \(7\) must not be above autoscaling.maxPods \(6\)/,
      "options.nodes=2": /options.nodes is set by the chart/,
      "backup.location=/var/backups": /schema.*location/s,
      "failureDomain=rack": /schema.*failureDomain.*host.*zone.*none/s,
      "nats.tls.caSecret=ca/ca.crt": /schema.*caSecret/s,
      "nats.tls.secret=ca": /schema.*tls.*secret/s,
      "nats.tls.clientSecret=own": /cannot be verified: set nats.tls.caSecret/,
      "nats.tls.caSecret=ca,options.tlsCert=own.pem":
        /options.tlsCert conflicts .* name a secret in nats.tls.clientSecret/,
    };
    for (const [setting, message] of Object.entries(rejected))
      await assert.rejects(plane.client("helm", "default", ["template", chart, `--set=${setting}`]), message, setting);
  });

  it("separates the pods with the values of an earlier chart, and keeps their affinity", async () => {
    const required = "requiredDuringSchedulingIgnoredDuringExecution";
    const settings = `failureDomain=null,nats.tls=null,data.affinity.podAntiAffinity.${required}[0].topologyKey=rack`;
    const text = await plane.client("helm", "default", ["template", chart, `--set=${settings}`]);
    const workloads = parseAllDocuments(text)
      .map((document) => document.toJS())
      .filter((object) => object.spec?.template !== undefined);
    const keys = workloads.map(({ metadata, spec }) => [
      metadata.name,
      spec.template.spec.affinity?.podAntiAffinity[required].map((term: { topologyKey: string }) => term.topologyKey),
    ]);
    assert.deepEqual(Object.fromEntries(keys), {
      foreshard: ["kubernetes.io/hostname"],
      "foreshard-data": ["rack", "kubernetes.io/hostname"],
      "foreshard-controller": undefined,
    });
  });

  it("gives the machines, and only them, the backup that the README sets up", async () => {
    const namespace = "backed-up";
    const copy = join(folder ?? "", "chart");
    await cp(chart, copy, { recursive: true });
    await mkdir(join(copy, "machines"));
    await writeFile(join(copy, "machines/backup.env"), "AWS_REGION=eu-west-1\n");
    await plane.client("helm", namespace, ["install", "foreshard", chart, "--create-namespace"]);
    for (const line of commandsUnder("Back up to S3"))
      await plane.shell(line.replace("-n foreshard", `-n ${namespace}`), copy);
    const get = async (what: string) => JSON.parse(await plane.client("kubectl", namespace, ["get", what, "-o=json"]));
    const [machine] = (await get("statefulset/foreshard")).spec.template.spec.containers;
    assert.deepEqual(machine.args.slice(-2), ["--backup=s3://backups/shop", "--backup-retention=7d"]);
    assert.deepEqual((await get(`secret/${machine.envFrom[0].secretRef.name}`)).data, {
      AWS_REGION: btoa("eu-west-1"),
    });
    assert.doesNotMatch(JSON.stringify((await get("statefulset/foreshard-data")).spec), /backup/);
    await plane.client("helm", namespace, ["uninstall", "foreshard"]);
  });

  it("gives the machines the service account and the CA of the bucket", async () => {
    const settings = "backup.location=s3://backups/shop,backup.serviceAccount=backups,backup.caSecret=private-ca";
    const text = await plane.client("helm", "default", ["template", chart, `--set=${settings}`]);
    const pods = parseAllDocuments(text).map((document) => document.toJS().spec?.template?.spec);
    const [pod, ...others] = pods.filter((one) => /"backups"|private-ca/.test(JSON.stringify(one ?? {})));
    const named = (list: { name: string }[], name: string) => Object(list.find((one) => one.name === name));
    const [{ env, volumeMounts }] = pod.containers;
    assert.deepEqual([pod.serviceAccountName, others], ["backups", []]);
    assert.equal(named(pod.volumes, "bucket-ca").secret.secretName, "private-ca");
    assert.equal(named(env, "AWS_CA_BUNDLE").value, `${named(volumeMounts, "bucket-ca").mountPath}/ca.crt`);
  });

  it("never schedules two pods in one failure domain, unless that is allowed", async () => {
    const namespace = "scheduled";
    const helm = (verb: string, ...args: string[]) =>
      plane.client("helm", namespace, [verb, "foreshard", chart, ...args]);
    const hosts = new Hosts(plane, namespace);
    const used = async (placed: number, pending: number) => Object.values(await hosts.layout(placed, pending)).sort();
    const scaleToZero = commandsUnder("Install").find((line) => line.startsWith("kubectl scale")) ?? assert.fail();
    await hosts.start();
    try {
      for (const name of ["a1", "a2", "a3"]) await hosts.add(name, "a");
      await helm("install", "--create-namespace", "--set=autoscaling.enabled=false");
      await plane.shell(scaleToZero.replace("-n foreshard", `-n ${namespace}`));
      assert.deepEqual(await used(3, 0), ["a1", "a2", "a3"]);

      await plane.client("kubectl", namespace, ["scale", "statefulset/foreshard-data", "--replicas=2"]);
      assert.deepEqual(Object.keys(await hosts.layout(3, 2)), ["foreshard-0", "foreshard-1", "foreshard-2"]);
      await hosts.add("b1", "b");
      assert.deepEqual(await used(4, 1), ["a1", "a2", "a3", "b1"]);
      await hosts.reschedule();
      assert.deepEqual(await used(4, 1), ["a1", "a2", "a3", "b1"]);

      await helm("upgrade", "--reuse-values", "--set=failureDomain=none");
      await hosts.reschedule();
      await hosts.layout(5, 0);

      await hosts.add("without-zone");
      await helm("upgrade", "--reuse-values", "--set=failureDomain=zone");
      await hosts.reschedule();
      assert.match((await used(2, 3)).join(), /^a\d,b1$/);
    } finally {
      await hosts.stop();
    }
  });

  // No pods run in this namespace; only the objects are checked.
  it("adopts the objects of the earlier manifests, and keeps their replica counts", async () => {
    const namespace = "adopted";
    const kubectl = (args: string, input = "") => plane.client("kubectl", namespace, args.split(" "), input);
    const helm = (verb: string, ...args: string[]) =>
      plane.client("helm", namespace, [verb, "foreshard", chart, ...args]);
    const claims = () => uidsAt(plane, `/api/v1/namespaces/${namespace}/persistentvolumeclaims`);
    const objects = () => kubectl("get statefulsets,services,pdb,networkpolicies,pvc -o jsonpath={..metadata.uid}");
    await kubectl(`create namespace ${namespace}`);
    await kubectl("apply -f -", (await readFile(manifests, "utf8")).replace("replicas: 0", "replicas: 2"));
    await kubectl("scale statefulset foreshard --replicas=4");
    assert.ok(await until(async () => Object.keys(await claims()).length === 6, 120_000, 250));
    const before = await objects();
    const readme = await readFile(join(chart, "README.md"), "utf8");
    const flags = /^helm install .* (--take-ownership --[a-z-]+)/m.exec(readme)?.[1]?.split(" ") ?? assert.fail();

    await assert.rejects(helm("install", ...flags), /machines.replicas is 3, but 4 machines run/);
    await helm("install", ...flags, "--set=machines.replicas=4");
    assert.equal(await dataPodCount(plane, namespace), 2);
    await helm("upgrade", "--reuse-values", "--set=image.tag=next,autoscaling.enabled=false");
    assert.equal(await dataPodCount(plane, namespace), 2);
    assert.equal(await objects(), before);
    assert.equal(await kubectl("get pdb foreshard -o jsonpath={.spec.unhealthyPodEvictionPolicy}"), "AlwaysAllow");
  });

  describe("with running pods", () => {
    let cluster: Installation;
    let hasFailed = false;
    const holdsReplicas = async (pod: string): Promise<boolean> => {
      const node = await cluster.node(pod);
      return node?.state === "up" && !node.draining && node.replicas > 0;
    };
    const scaledAt = async (url: string, token: string): Promise<number | undefined> => {
      const reply = await fetch(`${url}/scaling`, { headers: { Authorization: `Bearer ${token}` } });
      const body = await reply.text();
      return reply.ok ? JSON.parse(body).scaled : undefined;
    };
    const pageToken = async (): Promise<string> => {
      const path = `/api/v1/namespaces/${cluster.namespace}/secrets/foreshard-page`;
      return atob((await plane.call<{ data: { token: string } }>("GET", path)).data.token);
    };

    const tlsCommands = commandsUnder("TLS with the Helm chart");
    const tlsCheck = tlsCommands.at(-1) ?? assert.fail();
    const upNodes = (table: string): number => table.match(/-n1 +up\b/g)?.length ?? 0;

    before(() => {
      cluster = new Installation(plane, join(folder ?? assert.fail(), "pods"));
    });
    after(() => cluster?.close());
    // Each test continues from the state that the previous one left.
    beforeEach(() => assert.ok(!hasFailed, "an earlier step failed"));
    afterEach(function () {
      hasFailed ||= this.currentTest?.state === "failed";
    });

    it("installs in a restricted namespace, and scales to zero data pods", async () => {
      await cluster.install("autoscaling.maxPods=0");
      await cluster.client.admin.createTable({ name: "rows", fragments: 6, key: "number" });
      cluster.startWriting("rows");
      await cluster.until("no data pods", async () => (await cluster.podCount()) === 0 && !(await cluster.node(data0)));
      const unrestricted = { metadata: { name: "plain" }, spec: { containers: [{ name: "plain", image: "plain" }] } };
      await assert.rejects(
        plane.call("POST", `/api/v1/namespaces/${cluster.namespace}/pods`, unrestricted),
        /restricted/,
      );
    });

    it("selects the machines in its services and its disruption budget, but not the controller", async () => {
      const kubectl = (...args: string[]) => plane.client("kubectl", cluster.namespace, args);
      for (const object of ["service/foreshard", "service/foreshard-page", "pdb/foreshard"]) {
        const { selector } = JSON.parse(await kubectl("get", object, "--output=json")).spec;
        const labels = Object.entries(selector.matchLabels ?? selector).map((label) => label.join("="));
        const pods = (await kubectl("get", "pods", `--selector=${labels}`, "--output=name")).trim().split("\n");
        assert.deepEqual(
          pods.filter((pod) => !pod.endsWith(data0)),
          ["pod/foreshard-0", "pod/foreshard-1", "pod/foreshard-2"],
        );
      }
    });

    it("turns on TLS with the commands of its README", async () => {
      const [natsUpgrade, ...more] = tlsCommands.filter((line) => line.includes("nats/nats"));
      assert.deepEqual(more, []);
      for (const line of tlsCommands) if (line !== natsUpgrade && line !== tlsCheck) await cluster.run(line);
      await cluster.restartNatsWithTls();
      await cluster.reconnect({ ca: "ca.crt" });
      await cluster.until("four ready pods", () => cluster.kubelet.ready().length === 4);
      await cluster.until("three nodes", async () => upNodes(await cluster.run(tlsCheck)) === 3);
      await assert.rejects(cluster.run(tlsCheck.replace(/ --tls-ca \S+/, "")), /certificate/);
      await assert.rejects(cluster.upgrade("nats.tls.caSecret=nats-tls"), /the secret nats-tls has no key ca.crt/);
    });

    it("is examined and restarted from outside the pods", async () => {
      const command = (words: string): string => tlsCheck.replace(" nodes ", ` ${words} `);
      const restarted = await cluster.run(command("restart --rolling"));
      assert.equal(restarted.match(/^restarted: (.*)/m)?.[1]?.split(" ").length, 12, restarted);
      // A busy computer may fail another check.
      const report = await cluster.run(`${command("doctor")} || true`);
      assert.match(report, /^ok +machines +foreshard-0, foreshard-1, foreshard-2$/m);
    });

    it("adds pods under load, and they take replicas", async () => {
      await cluster.upgrade("autoscaling.maxPods=2");
      const rows = cluster.client.table("rows");
      let key = 0;
      const read = (): void => {
        for (let count = 0; count < capacity / 2; count++)
          rows.get(key++, { deadlineMs: 1_000 }).catch(() => undefined);
      };
      const load = setInterval(read, 100);
      await cluster
        .until("two data pods", async () => (await cluster.podCount()) === 2)
        .finally(() => clearInterval(load));
      await cluster.until("replicas on both", async () => (await holdsReplicas(data0)) && holdsReplicas(data1));
    });

    it("serves /scaling on every machine with one token", async () => {
      const token = await pageToken();
      const machines = cluster.kubelet.ready().filter(({ name }) => /^foreshard-\d$/.test(name));
      assert.equal(machines.length, 3);
      for (const { url } of machines) {
        await cluster.until("/scaling", async () => (await scaledAt(url, token)) === 2);
        assert.equal(await scaledAt(url, "x".repeat(32)), undefined);
      }
    });

    it("keeps the pod count, the volumes and the token in an upgrade", async () => {
      const before = [await cluster.claims(), await pageToken(), cluster.scaledIn.length];
      // The client certificate is added in the same upgrade, which saves a restart of all pods.
      for (const line of commandsUnder("Client certificates"))
        await cluster.run(line.startsWith("helm") ? `${line} --set image.tag=next,options.scrubRate=2` : line);
      assert.equal(await cluster.podCount(), 2);
      await cluster.until(
        "six new pods",
        () => cluster.kubelet.ready().filter(({ image }) => image === "foreshard:next").length === 6,
      );
      await cluster.until("replicas on both", async () => (await holdsReplicas(data0)) && holdsReplicas(data1));
      assert.deepEqual([await cluster.claims(), await pageToken(), cluster.scaledIn.length], before);
      const replaced = (await cluster.client.cluster.incidents()).filter(({ what }) => what.startsWith("store"));
      assert.deepEqual(replaced, []);
    });

    // The following tests restart data pods and the controller, which must then present their certificate.
    it("can require client certificates", async () => {
      await cluster.reconnect({ ca: "ca.crt", cert: "client.crt", key: "client.key" });
      await cluster.requireClientCertificates();
      await assert.rejects(cluster.run(tlsCheck), /requires a client certificate/);
      const withCertificate = `${tlsCheck} --tls-cert machines/client.crt --tls-key machines/client.key`;
      await cluster.until("five nodes", async () => upNodes(await cluster.run(withCertificate)) === 5);
    });

    it("keeps the count while a low ordinal is down, even if fewer nodes are wanted", async () => {
      const stopped = cluster.scaledIn.length;
      await cluster.kubelet.kill(data0);
      await cluster.upgrade("autoscaling.maxPods=1");
      await cluster.until("a target of four nodes", async () => (await cluster.scaling())?.nodes === 4);
      await cluster.until("its replicas to be rebuilt", async () => (await cluster.node(data0))?.replicas === 0);
      await cluster.until("a requested count of two", async () => (await cluster.scaling())?.scaled === 2);
      assert.deepEqual([await cluster.podCount(), cluster.scaledIn.length], [2, stopped]);
      assert.ok(await holdsReplicas(data1));
    });

    it("drains the highest ordinal before it stops it, and keeps its volume", async () => {
      const [claims, stopped] = [await cluster.claims(), cluster.scaledIn.length];
      cluster.kubelet.revive(data0);
      await cluster.until("one data pod", async () => (await cluster.podCount()) === 1 && !(await cluster.node(data1)));
      assert.deepEqual(cluster.scaledIn.slice(stopped), [{ pod: data1, replicas: 0, draining: true }]);
      await cluster.until("replicas on the remaining pod", () => holdsReplicas(data0));
      assert.ok(`data-${data1}` in claims);
      assert.deepEqual(await cluster.claims(), claims);
    });

    it("restarts a stopped pod on its volume", async () => {
      const claims = await cluster.claims();
      await cluster.upgrade("autoscaling.minPods=2", "autoscaling.maxPods=2");
      await cluster.until("replicas on the returned pod", () => holdsReplicas(data1));
      assert.deepEqual(await cluster.claims(), claims);
    });

    it("has lost no acknowledged write, and stopped no pod that held data", async () => {
      await cluster.stopWriting();
      const keys = cluster.acknowledged;
      assert.ok(keys.length > 50, `only ${keys.length} writes were acknowledged`);
      let stored = new Map<unknown, unknown>();
      await cluster.until("a complete scan", async () => {
        stored = new Map();
        for await (const { key, doc } of cluster.client.table("rows").scan()) stored.set(key, doc.key);
        return true;
      });
      assert.deepEqual(
        keys.filter((key) => stored.get(key) !== key),
        [],
      );
      assert.deepEqual(
        cluster.scaledIn.filter(({ replicas }) => replicas > 0),
        [],
      );
    });

    it("gives no outdated count at /scaling once the cluster is unreachable", async () => {
      const token = await pageToken();
      const { url } = cluster.kubelet.ready().find(({ name }) => name === "foreshard-0") ?? assert.fail();
      await cluster.until("a count", async () => (await scaledAt(url, token)) === 2);
      await cluster.stopNats();
      await cluster.until("no count", async () => (await scaledAt(url, token)) === undefined);
    });
  });
});
