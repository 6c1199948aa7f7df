// Process faults: kill, suspension and graceful stop. Where hosts are threads, a kill ends the thread with all its
// hosts, and a suspension stops the supervisor's whole process.

import { leaderNames, readNodes } from "../live/locations.js";
import { handOver } from "../live/nats-admin.js";
import type { TrialCluster } from "../live/trial-cluster.js";
import { chosen, type Draw, type FaultContext, type FaultKind, type Injection, seconds } from "./fault.js";

type Names = (stage: FaultContext) => Promise<readonly string[]>;

const instant = [0, 0] as const;

export const processFaults: readonly FaultKind[] = [
  killing("node", async () => /^(n\d+|nodes)\b/),
  killing(
    "leader",
    async ({ fixture }) => new RegExp(`^(${(await leaderNames(fixture.queryClient)).join("|")})(\\.|$)`),
  ),
  killing("router", async () => /^r\d+\b/),
  killing("nats", async () => /^nats-\d+$/, ["servers"]),
  { ...plain("pause"), joins: true, lastsMs: [2_000, 4_500], inject: (stage, draw) => freeze(stage, draw, primaries) },
  {
    ...plain("natsPause", ["servers"]),
    needs: ["threeServers"],
    lastsMs: [2_000, 9_000],
    inject: (stage, draw) => freeze(stage, draw, serverNames),
  },
  { ...plain("natsStop", ["servers"]), inject: stopServer },
];

function plain(name: string, groups: readonly string[] = []) {
  return { name, groups, needs: [], joins: false, lastsMs: instant } as const;
}

function killing(
  name: string,
  pattern: (stage: FaultContext) => Promise<RegExp>,
  groups: readonly string[] = [],
): FaultKind {
  return {
    ...plain(name, ["kill", ...groups]),
    joins: true,
    async inject(stage, draw) {
      const { cluster } = stage.fixture;
      const like = await pattern(stage);
      const thread = chosen(
        (await cluster.threads()).filter((one) => like.test(one)),
        draw,
      );
      if (thread !== undefined) {
        await cluster.endThread(thread);
        return { words: `thread ${thread} ended`, atMs: performance.now() };
      }
      const victim = chosen(await partNames(cluster, like), draw);
      if (victim === undefined || !(await cluster.signal(victim, "SIGKILL"))) return undefined;
      return { words: `kill -9 ${victim}`, atMs: performance.now() };
    },
  };
}

async function freeze(stage: FaultContext, draw: Draw, names: Names): Promise<Injection | undefined> {
  const { cluster } = stage.fixture;
  const victim = chosen(await names(stage), draw);
  if (victim === undefined || !(await cluster.signal(victim, "SIGSTOP"))) return undefined;
  const atMs = performance.now();
  return {
    words: `${victim} frozen for ${seconds(draw.lastsMs)}`,
    atMs,
    lasting: {
      forMs: draw.lastsMs,
      async end() {
        await cluster.signal(victim, "SIGCONT");
      },
    },
  };
}

/** Transfers the server's leaderships first, as an operator would. The supervisor restarts it. */
async function stopServer(stage: FaultContext, draw: Draw): Promise<Injection | undefined> {
  const { cluster } = stage.fixture;
  const servers = await serverNames(stage);
  const victim = chosen(servers, draw);
  if (victim === undefined) return undefined;
  const atMs = performance.now();
  if (servers.length > 1) await handOver(cluster, victim);
  if (!(await cluster.signal(victim, "SIGTERM"))) return undefined;
  return { words: `${victim} stopped gracefully`, atMs };
}

/** The processes that hold at least one primary. */
async function primaries({ fixture, isolation }: FaultContext): Promise<readonly string[]> {
  if (isolation === "threads") return ["supervisor"];
  const { nodes } = await readNodes(fixture.queryClient);
  return nodes.filter(({ state, primaries }) => state === "up" && primaries > 0).map(({ id }) => id);
}

export async function nodeNames({ fixture }: Pick<FaultContext, "fixture">): Promise<readonly string[]> {
  return partNames(fixture.cluster, /^n\d+$/);
}

export async function serverNames({ fixture }: Pick<FaultContext, "fixture">): Promise<readonly string[]> {
  return partNames(fixture.cluster, /^nats-\d+$/);
}

export async function partNames(cluster: TrialCluster, like: RegExp): Promise<readonly string[]> {
  const names = (await cluster.parts()).map(({ name }) => name);
  return names.filter((name) => like.test(name)).sort();
}
