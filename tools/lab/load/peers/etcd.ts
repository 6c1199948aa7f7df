// Benchmark adapter for three etcd members with default settings. Clients connect to the leader, which saves a hop.

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { Client, credentials } from "@grpc/grpc-js";
import protobuf from "protobufjs";
import { until } from "../../../../cluster/nats-server/until.js";
import type { Cleanup } from "../../live/cleanup.js";
import { type Caller, type Peer, type PeerAddress, type RunningPeer, textCaller } from "./peer.js";
import { type Place, startServers } from "./server.js";

const electionMs = 30_000;

export function etcdPeer(name: string): Peer {
  return { name, says: "three members, gRPC to the leader", missing, start };
}

export function etcdCaller({ port }: Extract<PeerAddress, { kind: "etcd" }>): Caller {
  return textCaller(openEtcd(port));
}

function missing(): Promise<string | undefined> {
  return promisify(execFile)("etcd", ["--version"]).then(
    () => undefined,
    () => "etcd is not on the PATH; run `micromamba create -y -p DIR -c conda-forge etcd` and add DIR/bin to the PATH",
  );
}

async function start(cleanup: Cleanup): Promise<RunningPeer> {
  const ports: number[] = [];
  const argumentsFor = (place: Place, all: readonly Place[]): string[] => {
    ports.push(place.port);
    return memberArguments(place, all);
  };
  const running = await startServers(cleanup, "etcd", 3, argumentsFor, ({ port }) => ({ kind: "etcd", port }));
  return { ...running, address: { kind: "etcd", port: await leaderAmong(ports) } };
}

function memberArguments({ folder, port, innerPort }: Place, all: readonly Place[]): string[] {
  const url = (port: number): string => `http://127.0.0.1:${port}`;
  return [
    `--name=m${port}`,
    `--data-dir=${join(folder, "data")}`,
    `--listen-client-urls=${url(port)}`,
    `--advertise-client-urls=${url(port)}`,
    `--listen-peer-urls=${url(innerPort)}`,
    `--initial-advertise-peer-urls=${url(innerPort)}`,
    `--initial-cluster=${all.map((member) => `m${member.port}=${url(member.innerPort)}`).join()}`,
    "--logger=zap",
    "--log-level=error",
  ];
}

async function leaderAmong(ports: readonly number[]): Promise<number> {
  const clients = ports.map(openEtcd);
  let leader: number | undefined;
  const isElected = async (): Promise<boolean> => {
    const answers = await Promise.all(clients.map((client) => client.isLeader().catch(() => false)));
    leader = ports[answers.indexOf(true)];
    return leader !== undefined;
  };
  await until(isElected, electionMs, 100);
  await Promise.all(clients.map((client) => client.close()));
  if (leader === undefined) throw new Error(`etcd elected no leader within ${electionMs / 1000} s`);
  return leader;
}

const { root } = protobuf.parse(`
  syntax = "proto3";
  message Header { uint64 member = 2; }
  message KeyValue { string value = 5; }
  message RangeRequest { string key = 1; }
  message RangeResponse { repeated KeyValue kvs = 2; }
  message PutRequest { string key = 1; string value = 2; }
  message PutResponse {}
  message StatusRequest {}
  message StatusResponse { Header header = 1; uint64 leader = 4; }
`);

export interface EtcdClient {
  /** A linearizable read. */
  get(key: string): Promise<string | undefined>;
  put(key: string, value: string): Promise<unknown>;
  isLeader(): Promise<boolean>;
  close(): Promise<void>;
}

/**
 * A gRPC client for three methods of etcd. Field numbers are those of etcd's api/etcdserverpb/rpc.proto. Keys and
 * values are declared as strings, which have the same encoding as bytes.
 */
function openEtcd(port: number): EtcdClient {
  const options = { "grpc.enable_http_proxy": 0, "grpc.enable_channelz": 0, "grpc.enable_retries": 0 };
  const client = new Client(`ipv4:127.0.0.1:${port}`, credentials.createInsecure(), options);
  const range = method<{ kvs: { value: string }[] }>(client, "KV", "Range");
  const put = method(client, "KV", "Put");
  const status = method<{ header: { member: unknown }; leader: unknown }>(client, "Maintenance", "Status");
  return {
    get: async (key) => (await range({ key })).kvs[0]?.value,
    put: (key, value) => put({ key, value }),
    isLeader: () => status({}).then(({ header, leader }) => String(header.member) === String(leader)),
    close: async () => client.close(),
  };
}

function method<Reply>(client: Client, service: string, name: string): (request: object) => Promise<Reply> {
  const path = `/etcdserverpb.${service}/${name}`;
  const [requestType, replyType] = [root.lookupType(`${name}Request`), root.lookupType(`${name}Response`)];
  const encode = (request: object): Buffer => Buffer.from(requestType.encode(request).finish());
  const decode = (bytes: Buffer): Reply => replyType.decode(bytes) as Reply;
  return (request) =>
    new Promise((resolve, reject) => {
      client.makeUnaryRequest(path, encode, decode, request, (error, reply) =>
        reply === undefined ? reject(error) : resolve(reply),
      );
    });
}
