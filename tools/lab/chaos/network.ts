// Network faults, injected by proxies between a host and the NATS servers or between the servers. A partition delays
// bytes until it heals, as TCP retransmission would.

import type { LinkConditions } from "../live/proxy.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import { chosen, type Draw, type FaultContext, type FaultKind, type Injection, seconds } from "./fault.js";
import { serverNames } from "./processes.js";

const cut = Number.POSITIVE_INFINITY;
const hostNames = /^[ncr]\d+$/;
const hostDelayMs = { least: 20, most: 200 };
const serverDelayMs = { least: 10, most: 80 };

/** The link state for the target's outgoing and incoming traffic. */
interface Passing {
  readonly outboundMs: number;
  readonly inboundMs: number;
  readonly words: string;
}

export const networkFaults: readonly FaultKind[] = [
  hostFault("hostCut", "partition", () => whole),
  hostFault("hostCutOneWay", "partition", half),
  hostFault("hostDelay", "delay", (draw) => late(draw, hostDelayMs)),
  { ...kind("hostDrop", "partition"), lastsMs: [0, 0], inject: dropHost },
  serverFault("serverCut", "partition", () => whole),
  serverFault("serverCutOneWay", "partition", half),
  serverFault("serverDelay", "delay", (draw) => late(draw, serverDelayMs)),
];

const whole: Passing = { outboundMs: cut, inboundMs: cut, words: "partitioned" };

function half({ chance }: Draw): Passing {
  if (chance < 0.5) return { outboundMs: cut, inboundMs: 0, words: "partitioned (outbound only)" };
  return { outboundMs: 0, inboundMs: cut, words: "partitioned (inbound only)" };
}

function late({ chance }: Draw, { least, most }: { readonly least: number; readonly most: number }): Passing {
  const ms = Math.round(least + chance * (most - least));
  return { outboundMs: ms, inboundMs: ms, words: `delayed by ${ms} ms` };
}

function kind(name: string, group: string) {
  return { name, groups: [group], needs: ["wires"], joins: true, lastsMs: [2_000, 6_000] } as const;
}

function hostFault(name: string, group: string, passing: (draw: Draw) => Passing): FaultKind {
  return {
    ...kind(name, group),
    async inject({ fixture }, draw) {
      const { cluster } = fixture;
      const victim = chosen(connectedHosts(cluster), draw);
      if (victim === undefined) return undefined;
      const { outboundMs, inboundMs, words } = passing(draw);
      const conditions: LinkConditions = { outMs: outboundMs, backMs: inboundMs };
      cluster.proxies.aroundHost(victim, conditions);
      return lasting(`${victim} ${words} from the servers`, draw, () => {
        cluster.proxies.aroundHost(victim, { outMs: 0, backMs: 0 });
      });
    },
  };
}

function serverFault(name: string, group: string, passing: (draw: Draw) => Passing): FaultKind {
  return {
    ...kind(name, group),
    needs: ["wires", "threeServers"],
    joins: false,
    lastsMs: [3_000, 8_000],
    async inject({ fixture }, draw) {
      const { cluster } = fixture;
      const victim = chosen(await serverNames({ fixture }), draw);
      if (victim === undefined) return undefined;
      const index = Number(victim.replace("nats-", ""));
      const { outboundMs, inboundMs, words } = passing(draw);
      cluster.proxies.aroundServer(index, { outboundMs, inboundMs });
      return lasting(`${victim} ${words} from the other servers`, draw, () => {
        cluster.proxies.aroundServer(index, { outboundMs: 0, inboundMs: 0 });
      });
    },
  };
}

async function dropHost({ fixture }: FaultContext, draw: Draw): Promise<Injection | undefined> {
  const { cluster } = fixture;
  const victim = chosen(connectedHosts(cluster), draw);
  if (victim === undefined || cluster.proxies.drop(victim) === 0) return undefined;
  return { words: `${victim}'s connection dropped`, atMs: performance.now() };
}

function connectedHosts({ ready, proxies }: TrialCluster): readonly string[] {
  const names = new Set(ready.natsServers.flatMap((_, server) => proxies.connected(server)));
  return [...names].filter((name) => hostNames.test(name)).sort();
}

function lasting(what: string, { lastsMs }: Draw, heal: () => void): Injection {
  return {
    words: `${what} for ${seconds(lastsMs)}`,
    atMs: performance.now(),
    lasting: {
      forMs: lastsMs,
      async end() {
        heal();
      },
    },
  };
}
