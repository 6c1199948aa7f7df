// Sends the generator's requests through the client library of this or another build.

import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { Client, connect } from "../../../../cluster/index.js";
import type { Doc } from "../dataset.js";
import type { Caller, ForeshardAddress } from "./peer.js";

/** Loads what an application gets from `import "foreshard"`, and nothing of any other build. */
export async function connectLibrary({ login, build }: ForeshardAddress): Promise<Client> {
  const library: { connect: typeof connect } =
    build === undefined
      ? await import("../../../../cluster/index.js")
      : await import(pathToFileURL(join(build, "dist/cluster/index.js")).href);
  const credentials = `${encodeURIComponent(login.user)}:${encodeURIComponent(login.pass)}`;
  return library.connect({ servers: login.servers.map((server) => `nats://${credentials}@${server}`) });
}

export async function libraryCaller(address: ForeshardAddress, deadlineMs?: number): Promise<Caller> {
  const client = await connectLibrary(address);
  const table = client.table<Doc>(address.table);
  const options = deadlineMs === undefined ? {} : { deadlineMs };
  return {
    get: (key) => table.get(key, options).then((row) => row?.doc),
    probe: async (keys) =>
      (await table.getMany(keys, { ...options, level: "any", fields: ["total"] })).filter((row) => row !== null).length,
    put: (key, doc) => table.put(key, doc, options),
    range: (query) => table.page({ ...query, ...options }),
    aggregate: (query) => table.aggregate({ ...query, ...options }),
    close: () => client.close(),
  };
}
