// Implements `foreshard controller`, which scales a Kubernetes StatefulSet of data pods until it is stopped.

import { setTimeout as pause } from "node:timers/promises";
import type { Command } from "commander";
import { type Client, connect, FaultError } from "../../cluster/client/index.js";
import { openScaleApi } from "../../cluster/scaling/kubernetes-api.js";
import { type ClusterState, podController } from "../../cluster/scaling/pod-controller.js";
import { figuresIn } from "../../cluster/scaling/scaler.js";
import { protectedNodes } from "../../src/base/config/policy.js";
import { fail, ok, type Result } from "../../src/base/kernel/fault.js";
import { isName } from "../../src/base/names/subjects.js";
import { faultOf, UsageError } from "./failure.js";
import { jsonText, write } from "./output.js";
import { acting, addressFor, type CommonOptions, withCommonButDeadline } from "./session.js";

interface ControllerOptions extends CommonOptions {
  readonly apiServer: URL;
  readonly serviceAccount: string;
  readonly statefulSet: string;
  readonly pods: { readonly min: number; readonly max: number };
  readonly keep: readonly string[];
}

const intervalMs = 1_000;
/** NATS and the first machines may be starting at the same time. */
const connectWaitMs = 300_000;
const example = `
Examples:
  $ foreshard controller --stateful-set foreshard-data --pods 0..6 --keep foreshard-0-n1,foreshard-1-n1,foreshard-2-n1 \\
      --api-server https://kubernetes.default.svc --service-account /var/run/secrets/kubernetes.io/serviceaccount
The Helm chart runs this command: see docs/deploy/kubernetes.`;

export function addControllerCommand(program: Command): void {
  withCommonButDeadline(program.command("controller"))
    .description("scale a Kubernetes StatefulSet of data pods with the load; pods are drained before they stop")
    .requiredOption("--stateful-set <name>", "the StatefulSet; each pod runs one node, with --machine POD", setName)
    .requiredOption("--pods <min..max>", "range of its pod count; replaces the bounds in the scaling policy", podRange)
    .requiredOption("--keep <nodes>", "all nodes outside the StatefulSet, comma-separated", nodeNames)
    .requiredOption("--api-server <url>", "https URL of the Kubernetes API", serverUrl)
    .requiredOption("--service-account <folder>", "folder with the files token, ca.crt and namespace")
    .addHelpText("after", example)
    .action(acting(control));
}

function setName(text: string): string {
  if (/^[a-z]([a-z0-9-]*[a-z0-9])?$/.test(text)) return text;
  throw new UsageError(`--stateful-set must be a name such as foreshard-data, not ${JSON.stringify(text)}`);
}

function podRange(text: string): ControllerOptions["pods"] {
  const [, min = Number.NaN, max = Number.NaN] = (/^(\d{1,4})\.\.(\d{1,4})$/.exec(text) ?? []).map(Number);
  if (min <= max) return { min, max };
  throw new UsageError(`--pods must be a range such as 0..6, the minimum first, not ${JSON.stringify(text)}`);
}

function nodeNames(text: string): readonly string[] {
  const names = [...new Set(protectedNodes(text))];
  if (names.length > 0 && names.every(isName)) return names;
  throw new UsageError(`--keep must be node names such as foreshard-0-n1, not ${JSON.stringify(text)}`);
}

function serverUrl(text: string): URL {
  if (URL.canParse(text) && new URL(text).protocol === "https:") return new URL(text);
  throw new UsageError(`--api-server must be an https URL, not ${JSON.stringify(text)}`);
}

async function control(options: ControllerOptions): Promise<void> {
  const { apiServer: server, serviceAccount, statefulSet, pods, keep } = options;
  const api = await openScaleApi({ server, serviceAccount, statefulSet });
  if (!api.ok) throw new FaultError(api.fault);
  // A container's first process has no default signal handlers. No state needs saving.
  process.once("SIGTERM", () => process.exit(0));
  const log = changeLog(options.json === true);
  await log("connecting to the cluster");
  const client = await connect({ ...(await addressFor(options)), waitMs: connectWaitMs });
  try {
    const bounds = { minNodes: keep.length + pods.min, maxNodes: keep.length + pods.max, keep: keep.join(",") };
    await setBounds(client, bounds, log);
    const reconcile = podController(statefulSet, {
      api: api.value,
      cluster: () => stateOf(client),
      release: (node) => client.admin.releaseNode(node).then(ok, (error) => ({ ok: false, fault: faultOf(error) })),
      nowMs: () => performance.now(),
    });
    for (;;) {
      const outcome = await reconcile();
      await log(outcome.ok ? outcome.value : `not scaling: ${outcome.fault.message}`);
      await pause(intervalMs);
    }
  } finally {
    await client.close();
  }
}

/** Retries until a leader answers. Throws if it rejects the bounds. */
async function setBounds({ admin }: Client, scaling: object, log: (text: string) => Promise<void>): Promise<void> {
  for (;;) {
    try {
      return await admin.setPolicy({ scaling });
    } catch (error) {
      if (!(error instanceof FaultError) || error.retry === "no") throw error;
      await log(`waiting for a leader: ${error.message}`);
      await pause(intervalMs);
    }
  }
}

async function stateOf({ cluster }: Client): Promise<Result<ClusterState>> {
  try {
    const plans = await cluster.plan();
    const figures = figuresIn({ plans });
    const reason = plans[0]?.scaling?.idleReason ?? "autoscaling is off; see: foreshard policy";
    if (figures === undefined) return fail("UNAVAILABLE", reason);
    return ok({ figures, nodes: (await cluster.nodes()).nodes.map(({ id }) => id) });
  } catch (error) {
    return { ok: false, fault: faultOf(error) };
  }
}

/** Returns a printer that omits repetitions of the previous message. */
function changeLog(isJson: boolean): (message: string) => Promise<void> {
  let last = "";
  return async (message) => {
    if (message === last) return;
    last = message;
    const time = new Date().toISOString();
    await write(`${isJson ? jsonText({ time, message }) : `${time} ${message}`}\n`);
  };
}
