// Benchmark adapter for a MongoDB replica set. A write waits until two of three members have synced their journal.

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { MongoClient } from "mongodb";
import { until } from "../../../../cluster/nats-server/until.js";
import type { Cleanup } from "../../live/cleanup.js";
import { batchingCaller, maxBatch } from "./batches.js";
import type { Caller, Peer, PeerAddress, RunningPeer } from "./peer.js";
import { type Place, startServers } from "./server.js";

const host = "127.0.0.1";
export const mongoDatabase = "bench";
const setName = "bench";
const electionMs = 60_000;

export function mongoPeer(name: string): Peer {
  const says = `three members, journaled majority writes, batches of up to ${maxBatch}`;
  return { name, says, missing: mongoMissing, start };
}

export async function mongoMissing(programs: readonly string[] = ["mongod"]): Promise<string | undefined> {
  const install = "micromamba create -y -p DIR -c conda-forge mongodb=7 mongo-tools";
  for (const program of programs)
    try {
      await promisify(execFile)(program, ["--version"]);
    } catch {
      return `${program} is not on the PATH; run \`${install}\` and add DIR/bin to it`;
    }
  return undefined;
}

export function mongodArguments({ folder, port }: Pick<Place, "folder" | "port">): string[] {
  return ["--bind_ip", host, "--port", String(port), "--nounixsocket", "--dbpath", folder];
}

export function mongoUrl(port: number): string {
  return `mongodb://${host}:${port}`;
}

export function connectMongo(port: number): Promise<MongoClient> {
  return MongoClient.connect(mongoUrl(port), { directConnection: true });
}

export async function mongoCaller({ port, table }: Extract<PeerAddress, { kind: "mongodb" }>): Promise<Caller> {
  const client = await connectMongo(port);
  const docs = client.db(mongoDatabase).collection<{ _id: string }>(table, {
    readConcern: { level: "majority" },
    writeConcern: { w: "majority", journal: true },
  });
  return batchingCaller({
    async read(keys) {
      const [first = ""] = keys;
      const found = await docs.find({ _id: keys.length === 1 ? first : { $in: keys } }).toArray();
      return new Map(found.map((doc) => [doc._id, doc]));
    },
    write: (rows) =>
      docs.bulkWrite(
        rows.map(([_id, replacement]) => ({ replaceOne: { filter: { _id }, replacement, upsert: true } })),
        { ordered: false },
      ),
    close: () => client.close(),
  });
}

/** Only the first member can become the primary. */
async function start(cleanup: Cleanup): Promise<RunningPeer> {
  const ports: number[] = [];
  const argumentsFor = (place: Place): string[] => {
    ports.push(place.port);
    return [...mongodArguments(place), "--replSet", setName];
  };
  const addressOf = ({ port }: Place) => ({ kind: "mongodb", port, table: "docs" }) as const;
  const running = await startServers(cleanup, "mongod", 3, argumentsFor, addressOf);
  const client = await connectMongo(running.address.port);
  cleanup.later(() => client.close());
  const admin = client.db("admin");
  const members = ports.map((port, _id) => ({ _id, host: `${host}:${port}`, priority: _id === 0 ? 1 : 0 }));
  await admin.command({ replSetInitiate: { _id: setName, members } });
  const isReady = async (): Promise<boolean> => {
    const status: { stateStr: string }[] = (await admin.command({ replSetGetStatus: 1 })).members;
    const isComplete = status.every(({ stateStr }) => ["PRIMARY", "SECONDARY"].includes(stateStr));
    return isComplete && (await admin.command({ hello: 1 })).isWritablePrimary === true;
  };
  if (!(await until(isReady, electionMs, 200)))
    throw new Error(`the MongoDB replica set was not ready within ${electionMs / 1000} s`);
  return running;
}
