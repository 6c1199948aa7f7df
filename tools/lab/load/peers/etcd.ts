// Benchmark adapter for three etcd members with default settings. Clients connect to the leader, which saves a hop.

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { until } from "../../../../cluster/nats-server/until.js";
import type { Cleanup } from "../../live/cleanup.js";
import { openEtcd } from "./etcd-client.js";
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
