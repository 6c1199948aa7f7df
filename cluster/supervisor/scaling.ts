// Sets up autoscaling: sends the configured bounds to the leader and applies the node count that it requests.
// - A single-machine cluster with a fixed node count clears any bounds left from an earlier run.
// - A node with data from an earlier run is started regardless of that count, so that the leader can drain it.

import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import * as z from "zod";
import { faultIn } from "../../actors/router/faults.js";
import { maxLocalNodes } from "../../src/api/options/declarations.js";
import { fixedNodes } from "../../src/base/config/policy.js";
import { fail, type Result } from "../../src/base/kernel/fault.js";
import { subjects } from "../../src/base/names/subjects.js";
import type { Log } from "../platform/log.js";
import { availableCores } from "../platform/threads.js";
import { askCluster } from "../runtime/ask-cluster.js";
import type { Inbox } from "../runtime/inbox.js";
import { IncidentReporter } from "../runtime/incident-reporter.js";
import { scaleByCommand } from "../scaling/command.js";
import { type OwnNodes, scaleOwnNodes } from "../scaling/own-nodes.js";
import { ParkedFolders } from "../scaling/parked-folders.js";
import { followLeader, type Scaler } from "../scaling/scaler.js";
import type { StartOptions } from "./options.js";
import { folderOf, type HostEnvironment, idOf, planOf } from "./plans.js";
import type { HostPlan, HostStatus, Supervisor } from "./processes/supervisor.js";
import { supervisorTuning } from "./tuning.js";

export interface ScalingPorts {
  readonly options: StartOptions;
  readonly ground: HostEnvironment;
  readonly supervisor: Supervisor;
  readonly inbox: Inbox;
  readonly log: Log;
  notice(text: string): void;
}

interface Parts extends ScalingPorts {
  readonly incidents: IncidentReporter;
}

/** With local autoscaling or after a resize, the nodes above the minimum that exist in the data folder. */
export async function heldNodes(options: StartOptions, ground: HostEnvironment): Promise<readonly HostPlan[]> {
  return (options.mostNodes ?? options.resizedFrom) === undefined || options.scaleCommand !== undefined
    ? []
    : extraNodesWithData(options, ground);
}

async function extraNodesWithData(options: StartOptions, ground: HostEnvironment): Promise<readonly HostPlan[]> {
  const nodes = dirname(folderOf(ground.dataDir.path, "node", "any"));
  const held = new Set(await readdir(nodes).catch(() => []));
  return Array.from({ length: maxLocalNodes }, (_, index) => index)
    .filter((index) => index >= options.nodes && held.has(idOf(options, "node", index)))
    .map((index) => planOf(options, ground, "node", index));
}

const plansAnswer = z.object({
  plans: z.array(z.object({ partition: z.number(), policy: z.object({ scaling: z.unknown() }) })),
});
const maxNoteLength = 2048;
const maxAttempts = 5;

/** Returns a stop function. */
export async function openScaling(ports: ScalingPorts): Promise<() => Promise<void>> {
  const incidents = new IncidentReporter(ports.inbox);
  const stop = await startScaling({ ...ports, incidents });
  return async () => {
    await stop();
    incidents.close();
  };
}

async function startScaling(ports: Parts): Promise<() => Promise<void>> {
  const { options, inbox, log, supervisor } = ports;
  const isSingleMachine = options.machine === undefined;
  await expireParked(ports);
  if (options.mostNodes === undefined && !isSingleMachine) return async () => undefined;
  await applyBounds(ports);
  if (options.mostNodes === undefined) {
    const left = (await extraNodesWithData(options, ports.ground)).map(({ id }) => id);
    if (left.length > 0 && options.resizedFrom === undefined)
      ports.notice(
        `${left.join(" ")} may hold data of an earlier run, and ${left.length === 1 ? "is" : "are"} not started: nodes ${options.nodes}..${options.nodes + left.length} starts them, and removes them once they are empty`,
      );
    return async () => undefined;
  }
  const { scaleCommand } = options;
  const own = ownNodes(ports);
  const scaler =
    scaleCommand === undefined
      ? scaleOwnNodes(own)
      : scaleByCommand(scaleCommand, { ...own, nowMs: () => performance.now() });
  const everyMs = Math.max(
    supervisorTuning.minScalingPollMs,
    Math.min(supervisorTuning.maxScalingPollMs, options.sampleInterval),
  );
  log("info", "nodesFollow", { least: options.nodes, most: options.mostNodes, nodes: nodesOf(supervisor) });
  const follow: Scaler["follow"] = async (figures, end) => {
    await scaler.follow(figures, end);
    await expireParked(ports);
  };
  return followLeader(inbox, { follow }, everyMs, log);
}

function parkedFoldersOf({ options, ground }: ScalingPorts): ParkedFolders {
  return new ParkedFolders(join(ground.dataDir.path, "parked"), options.parkedHours);
}

async function expireParked(ports: Parts): Promise<void> {
  const limit = `${ports.options.parkedHours} hours (--parked-hours)`;
  try {
    for (const id of await parkedFoldersOf(ports).expire(Date.now()))
      reportDeleted(ports, id, false, `was deleted, because it reached the limit of ${limit}`);
  } catch (error) {
    ports.log("warn", "parkedFolderNotDeleted", { why: error instanceof Error ? error.message : String(error) });
  }
}

function reportDeleted({ notice, incidents }: Parts, node: string, isDamaged: boolean, what: string): void {
  const note = `the parked folder of ${node} ${what}`.slice(0, maxNoteLength);
  notice(note);
  incidents.report({ kind: "parkedFolderDeleted", node, isDamaged, note });
}

/** Starts a node on its parked folder if there is one. A folder that it cannot open is replaced by an empty one. */
async function addNode(ports: Parts, plan: HostPlan): Promise<Result<void>> {
  const { supervisor, ground } = ports;
  const folder = folderOf(ground.dataDir.path, "node", plan.id);
  const wasParked = await parkedFoldersOf(ports).restore(folder);
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const started = await supervisor.add(plan);
  if (started.ok || !wasParked || started.fault.code !== "DATA_DIR") return started;
  reportDeleted(ports, plan.id, true, `is unusable and was deleted; it held no replica (${started.fault.message})`);
  await rm(folder, { recursive: true, force: true });
  return addNode(ports, plan);
}

/** The start options replace the policy only if they changed since the last start, so that `policy set` persists. */
async function applyBounds({ options, ground, inbox, supervisor, notice }: ScalingPorts): Promise<void> {
  const plans = plansAnswer.safeParse(await askCluster(inbox, "plan"));
  const held = plans.data?.plans.find(({ partition }) => partition === 0)?.policy.scaling;
  const keep = options.scaleCommand === undefined ? "" : nodesOf(supervisor).join(",");
  const current = { ...fixedNodes(), ...(typeof held === "object" ? held : {}) };
  const bounds = { leastNodes: options.nodes, mostNodes: options.mostNodes ?? 0, keep };
  const isSame =
    options.mostNodes === undefined ? held === undefined : isDeepStrictEqual(held, { ...current, ...bounds });
  const file = join(ground.dataDir.path, "scaling-options.json");
  const text = JSON.stringify(bounds);
  // If the file cannot be written, the next start applies its options again.
  const remember = (): Promise<void> =>
    (options.mostNodes === undefined ? rm(file, { force: true }) : writeFile(file, text, { mode: 0o600 })).catch(
      () => undefined,
    );
  if (isSame) return remember();
  if ((await readFile(file, "utf8").catch(() => "")) === text) {
    if (plans.success)
      notice(`the scaling policy overrides --nodes ${options.nodes}..${options.mostNodes}; see: foreshard policy`);
    return;
  }
  const scaling = options.mostNodes === undefined ? { mostNodes: 0 } : bounds;
  let answer: unknown;
  for (let tries = 0; tries < maxAttempts && answer === undefined; tries++)
    answer = await askCluster(inbox, "setPolicy", { policy: { scaling } });
  const refused = faultIn(answer);
  if (answer === undefined || refused !== undefined)
    notice(`scaling was not enabled: ${refused?.message ?? "no leader accepted the node range; restart the cluster"}`);
  else await remember();
}

function nodesOf(supervisor: Supervisor, counts: (line: HostStatus) => boolean = () => true): readonly string[] {
  return supervisor.hosts().flatMap((line) => (line.role === "node" && counts(line) ? [line.id] : []));
}

export function ownNodes(ports: Parts): OwnNodes {
  const { options, ground, supervisor, inbox, notice } = ports;
  const { path } = ground.dataDir;
  let noted = 0;
  /** The supervisor lists a node only once its folder is ready. */
  const starting = new Set<string>();
  return {
    cores: availableCores(),
    // A permanently failed node is not counted, so that it gets replaced.
    ids: () => nodesOf(supervisor, ({ isGivenUp }) => !isGivenUp),
    async start() {
      const taken = new Set([...nodesOf(supervisor), ...starting]);
      const index = Array.from({ length: maxLocalNodes }, (_, at) => at).find(
        (at) => !taken.has(idOf(options, "node", at)),
      );
      if (index === undefined) return fail("NOT_POSSIBLE", `at most ${maxLocalNodes} nodes can run on one machine`);
      const plan = planOf(options, ground, "node", index);
      starting.add(plan.id);
      const started = await addNode(ports, plan).finally(() => starting.delete(plan.id));
      return started.ok ? { ok: true, value: plan.id } : started;
    },
    leave: (id) => supervisor.leave(id),
    startAgain: (id) => supervisor.restart(id),
    async forget(id) {
      supervisor.forget(id);
      await parkedFoldersOf(ports).park(folderOf(path, "node", id), Date.now());
    },
    known: () => askCluster(inbox, "nodes"),
    notice,
    note(op, node, why) {
      const note = {
        atMs: Date.now(),
        id: `scaling.${process.pid}.${noted++}`,
        router: "",
        user: "scaling",
        account: "",
      };
      const act = { ...note, op, what: { node, why: why.slice(0, 300) }, phase: "decided", decision: "done" };
      inbox.ask(subjects.audit, Buffer.from(JSON.stringify(act)), { timeoutMs: 5_000 }, () => undefined);
    },
  };
}
