// Checks that the Helm chart, its README and the values for the NATS chart agree. test/e2e/kubernetes runs the chart.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join, normalize } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { parse } from "yaml";
import { findBinary } from "../../../cluster/nats-server/binary.js";
import { generateCredentials } from "../../../cluster/nats-server/credentials.js";
import { machineFiles, parseMachines } from "../../../cluster/nats-server/machines.js";
import { packageVersion } from "../../../cluster/platform/version.js";
import { must } from "../../results.js";

const run = promisify(execFile);
const folder = fileURLToPath(new URL("../../../../docs/deploy/kubernetes/", import.meta.url));

function text(name: string): Promise<string> {
  return readFile(join(folder, name), "utf8");
}

/** The file in a secret that the README creates. */
async function secretFile(secret: string): Promise<string> {
  const command = new RegExp(`create secret generic ${secret} --from-file=(\\S+)`).exec(await text("README.md"));
  return basename(command?.[1] ?? assert.fail(`README.md does not create the secret ${secret}`));
}

const values = parse(await text("nats-values.yaml"));
const { nats } = parse(await text("values.yaml"));

describe("docs/deploy/kubernetes", () => {
  it("has the version of the package", async () => {
    const { version, appVersion } = parse(await text("Chart.yaml"));
    assert.deepEqual([version, appVersion], [packageVersion(), packageVersion()]);
  });

  it("names the servers of the NATS chart and the secret of its README", async () => {
    const urls = Array.from(
      { length: values.config.cluster.replicas },
      (_, at) => `nats://nats-${at}.nats-headless:4222`,
    );
    assert.deepEqual(nats.servers, urls);
    assert.equal(await secretFile(nats.credsSecret), "creds.json");
  });

  it("opens the client and metrics ports of NATS to all, and the route port only to its servers", async () => {
    const { spec } = parse((await text("templates/routes.yaml")).replace(/^{{.*}}$/gm, ""));
    assert.deepEqual(spec.ingress, [
      { ports: [4222, 7777].map((port) => ({ protocol: "TCP", port })) },
      { from: [{ podSelector: spec.podSelector }], ports: [{ protocol: "TCP", port: 6222 }] },
    ]);
  });

  it("encrypts clients and routes with the README's secrets, and names every server in the certificate", async () => {
    const readme = await text("README.md");
    assert.match(readme, /helm upgrade nats .* --values nats-values.yaml --values nats-tls-values.yaml$/m);
    const { tlsCA, config } = parse(await text("nats-tls-values.yaml"));
    assert.deepEqual([tlsCA.enabled, await secretFile(tlsCA.secretName)], [true, "ca.crt"]);
    for (const { tls } of [config.nats, config.cluster]) {
      assert.equal(tls.enabled, true);
      assert.ok(readme.includes(`create secret tls ${tls.secretName} --cert=machines/nats.crt`), tls.secretName);
    }
    const names = /subjectAltName=(\S+)/.exec(readme)?.[1]?.split(",") ?? [];
    for (const url of [...nats.servers, ...(readme.match(/tls:\/\/[\w.]+/g) ?? assert.fail("no TLS address"))])
      assert.ok(names.includes(`DNS:${new URL(url).hostname}`), url);
  });

  it("keeps the generated passwords and keys out of the chart, the repository and the image", async () => {
    for (const file of [".helmignore", "../../../.gitignore", "../../../.dockerignore"])
      assert.match(await text(file), /^(\*\*\/|\/?docs\/deploy\/kubernetes\/)?machines\/?$/m, file);
  });

  it("has accounts in its README that nats-server accepts, with the limits of a managed server", async () => {
    const servers = /--servers (\S+)/.exec(await text("README.md"))?.[1] ?? assert.fail("README.md names no servers");
    const machines = must(parseMachines(servers));
    const options = {
      machines,
      port: 4222,
      routePort: 6222,
      monitorPort: 8222,
      folder: "/data",
      maxFileBytes: 2 ** 30,
    };
    const files = machineFiles({ ...options, durability: "always" }, generateCredentials());
    const own: Record<string, unknown> = JSON.parse(files.find(({ path }) => path === "nats-0/nats.conf")?.text ?? "");
    const { accounts, authorization, system_account } = own;
    const { "00$include": include, ...limits } = values.config.merge;
    for (const [name, value] of Object.entries(limits)) assert.equal(own[name], value, name);
    const { jetstream, cluster } = own;
    const { name, pool_size, ping_interval, ping_max } = Object(cluster);
    assert.deepEqual(values.config.cluster.merge, { name, pool_size, ping_interval, ping_max });
    assert.equal(
      new Map(Object.entries(jetstream ?? {})).get("sync_interval"),
      values.config.jetstream.merge.sync_interval,
    );
    const { maxSize, pvc } = values.config.jetstream.fileStore;
    assert.ok(
      Number.parseInt(maxSize, 10) <= Number.parseInt(pvc.size, 10) * 0.8,
      "the store ends before the disk does",
    );
    const [mount] = values.container.patch;
    const [volume] = values.podTemplate.patch;
    assert.equal(mount.value.name, volume.value.name);
    const file = await secretFile(volume.value.secret.secretName);
    assert.equal(normalize(`/etc/nats-config/${include}`), `${mount.value.mountPath}/${file}`);
    const place = await mkdtemp(join(tmpdir(), "foreshard-kubernetes-"));
    try {
      await mkdir(join(place, "nats-config"));
      await mkdir(join(place, "foreshard-nats"));
      await writeFile(join(place, "foreshard-nats", file), JSON.stringify({ accounts, authorization, system_account }));
      const config = join(place, "nats-config", "nats.conf");
      await writeFile(config, `{\ninclude ${include};\n${JSON.stringify({ ...limits, port: 4222 }).slice(1, -1)}\n}\n`);
      const binary = must(await findBinary(undefined));
      const { stderr } = await run(binary.path, ["-t", "-c", config]);
      assert.match(stderr, /configuration file .* is valid/);
      await writeFile(join(place, "foreshard-nats", file), JSON.stringify({ accounts, noSuchOption: 1 }));
      await assert.rejects(run(binary.path, ["-t", "-c", config]), "the accounts were not read");
    } finally {
      await rm(place, { recursive: true });
    }
  });
});
