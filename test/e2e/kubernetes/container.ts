// Turns a pod's container into a local command. Volumes become folders, and mount paths and the dashboard's address are
// replaced in the arguments and in config maps.

import assert from "node:assert/strict";
import { copyFile, mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { freePorts } from "../../../cluster/nats-server/ports.js";
import type { ControlPlane, Metadata } from "./control-plane.js";

interface Volume {
  readonly name: string;
  readonly persistentVolumeClaim?: { readonly claimName: string };
  readonly configMap?: { readonly name: string };
  readonly secret?: { readonly secretName: string };
  readonly projected?: { readonly sources: readonly { readonly secret?: SecretProjection }[] };
}

interface SecretProjection {
  readonly name: string;
  readonly items: readonly { readonly key: string; readonly path: string }[];
}

interface Variable {
  readonly name: string;
  readonly valueFrom: {
    readonly fieldRef?: { readonly fieldPath: string };
    readonly secretKeyRef?: { readonly name: string; readonly key: string };
  };
}

interface Container {
  readonly image: string;
  readonly command?: readonly string[];
  readonly args: readonly string[];
  readonly env?: readonly Variable[];
  readonly ports?: readonly { readonly name: string; readonly containerPort: number }[];
  readonly readinessProbe?: { readonly httpGet: { readonly path: string; readonly port: string } };
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}

export interface Pod {
  readonly metadata: Metadata & { readonly namespace: string };
  readonly spec: {
    readonly nodeName?: string;
    readonly serviceAccountName: string;
    readonly terminationGracePeriodSeconds: number;
    readonly containers: readonly [Container];
    readonly volumes: readonly Volume[];
  };
}

export interface LocalCommand {
  readonly words: readonly [string, ...string[]];
  readonly env: Readonly<Record<string, string>>;
  /** Where the container's port is served. */
  readonly url: string;
}

interface Stored {
  readonly metadata: Metadata;
  readonly data: Readonly<Record<string, string>>;
}

/** The programs of the image; `foreshard-start` is its entry point. */
export const programs: Readonly<Record<string, string>> = {
  foreshard: fileURLToPath(new URL("../../../scripts/foreshard.js", import.meta.url)),
  "foreshard-start": fileURLToPath(new URL("../../../scripts/start.js", import.meta.url)),
};

export async function localCommand(plane: ControlPlane, root: string, pod: Pod): Promise<LocalCommand> {
  const { metadata, spec } = pod;
  const [container] = spec.containers;
  const api = `/api/v1/namespaces/${metadata.namespace}`;
  const get = (path: string): Promise<Stored> => plane.call("GET", `${api}/${path}`);
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;

  // A claim's folder is named by its uid, so deleting the claim loses the data.
  const mounts = await Promise.all(
    container.volumeMounts.map(async ({ name, mountPath }) => {
      const volume = spec.volumes.find((one) => one.name === name) ?? assert.fail(`no volume ${name}`);
      const claim = volume.persistentVolumeClaim?.claimName;
      const id =
        claim === undefined ? `${metadata.uid}-${name}` : (await get(`persistentvolumeclaims/${claim}`)).metadata.uid;
      return { volume, mountPath, folder: join(root, id) };
    }),
  );
  const localize = (text: string): string =>
    mounts
      .reduce((result, { mountPath, folder }) => result.replaceAll(mountPath, folder), text)
      .replaceAll(`0.0.0.0:${container.ports?.[0]?.containerPort}`, address);

  async function project({ name, items }: SecretProjection, folder: string): Promise<void> {
    const { data } = await get(`secrets/${name}`);
    for (const { key, path } of items)
      await writeFile(join(folder, path), atob(data[key] ?? assert.fail(`${name} has no ${key}`)), { mode: 0o600 });
  }
  async function fill({ configMap, secret, projected, persistentVolumeClaim }: Volume, folder: string): Promise<void> {
    const projections = projected?.sources.flatMap((source) => source.secret ?? []) ?? [];
    await mkdir(folder, { recursive: true });
    if (configMap !== undefined) {
      for (const [name, text] of Object.entries((await get(`configmaps/${configMap.name}`)).data))
        await writeFile(join(folder, name), checkedLocal(localize(text)));
    } else if (secret !== undefined) {
      for (const [name, text] of Object.entries((await get(`secrets/${secret.secretName}`)).data))
        await writeFile(join(folder, name), atob(text), { mode: 0o600 });
    } else if (projections.length > 0) {
      for (const projection of projections) await project(projection, folder);
    } else if (persistentVolumeClaim === undefined) {
      const path = `${api}/serviceaccounts/${spec.serviceAccountName}/token`;
      const { status } = await plane.call<{ status: { token: string } }>("POST", path, { spec: {} });
      await writeFile(join(folder, "token"), status.token);
      await writeFile(join(folder, "namespace"), metadata.namespace);
      await copyFile(plane.caFile, join(folder, "ca.crt"));
    }
  }
  async function valueOfVariable({ valueFrom: { fieldRef, secretKeyRef } }: Variable): Promise<string> {
    if (secretKeyRef !== undefined)
      return atob((await get(`secrets/${secretKeyRef.name}`)).data[secretKeyRef.key] ?? "");
    assert.equal(fieldRef?.fieldPath, "metadata.name");
    return metadata.name;
  }

  for (const { volume, folder } of mounts) await fill(volume, folder);
  const env: Record<string, string> = {};
  for (const variable of container.env ?? []) env[variable.name] = await valueOfVariable(variable);
  const [program = "", ...args] = [...(container.command ?? ["foreshard-start"]), ...container.args].map((word) =>
    checkedLocal(localize(word.replace(/\$\((\w+)\)/g, (all, name: string) => env[name] ?? all))),
  );
  const script = programs[program] ?? assert.fail(`the image has no ${program}`);
  return { words: [process.execPath, script, ...args], env, url: `http://${address}` };
}

/** Refuses addresses other than loopback, such as the chart's defaults. */
function checkedLocal(text: string): string {
  assert.doesNotMatch(text, /:\/\/(?!127\.0\.0\.1:)|0\.0\.0\.0/);
  return text;
}
