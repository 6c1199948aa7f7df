// The health checks of `foreshard doctor` and the dashboard: pure functions that return a finding and a remedy.
// - A check without data reports `unknown`, never `well`.

import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { isOpen } from "../../../src/control/ledger/incidents.js";
import type {
  ExpectedOverload,
  ForecasterInfo,
  FragmentInfo,
  HealthVerdict,
  IncidentInfo,
  LockInfo,
  MoveInfo,
  NodeInfo,
  PartitionInfo,
  ScalingInfo,
  StorageOutlook,
  TableInfo,
} from "../../client/index.js";
import { staleText } from "../messages/forecast.js";
import { thresholds } from "../tuning.js";
import { type Check, check } from "./check-result.js";
import { type Measurements, measuredChecks } from "./measurements.js";
import { storageChecks } from "./storage.js";

export type { Check };

type Node = Pick<NodeInfo, "id" | "state" | "draining" | "replicas">;
type Fragment = Pick<FragmentInfo, "id" | "table" | "serving" | "replicas" | "wanted">;

export interface Findings {
  readonly nowMs: number;
  readonly verdict: HealthVerdict;
  readonly nodes: readonly Node[];
  readonly partitions: readonly PartitionInfo[];
  readonly tables: readonly Pick<TableInfo, "name" | "replicas">[];
  readonly fragments: readonly Fragment[];
  readonly incidents: readonly Omit<IncidentInfo, "fragments">[];
  readonly moves: readonly Pick<
    MoveInfo,
    "move" | "phase" | "phases" | "startedMs" | "deadlineMs" | "waitsFor" | "progress"
  >[];
  /** Undefined if there are no tables. */
  readonly forecasters: readonly ForecasterInfo[] | undefined;
  /** The version of each router and supervisor; `ownVersion` is that of this process. */
  readonly versions: readonly string[];
  readonly ownVersion: string;
  /** Undefined if no supervisor answered. */
  readonly measured: Measurements | undefined;
  /** Rows locked for at least `longLockMs`; undefined if unknown. */
  readonly held?: readonly Pick<LockInfo, "table" | "fragment" | "heldMs">[] | undefined;
  /** Undefined if autoscaling is off. */
  readonly scaling?: ScalingInfo | undefined;
  readonly storage?: StorageOutlook | undefined;
  readonly overloads?: readonly ExpectedOverload[] | undefined;
}

export function checksOf(findings: Findings): Check[] {
  return [
    leaders(findings),
    nodesUp(findings),
    load(findings),
    ...outlook(findings),
    ...numberOfNodes(findings),
    serving(findings),
    copies(findings),
    incidentCheck(findings.incidents, findings.nowMs),
    moves(findings),
    ...transactions(findings),
    forecasters(findings),
    versions(findings),
    ...storageChecks(findings.storage, Number(fieldsOf(findings.scaling).most) > findings.nodes.length),
    ...measuredChecks(findings.measured),
  ];
}

function leaders({ partitions }: Findings): Check {
  const without = partitions.filter(({ term, leader }) => term === 0 || leader === "");
  if (without.length > 0)
    return check(
      "leaders",
      "wrong",
      `control partition ${without.map(({ partition }) => partition).join(", ")} has no leader`,
      "Check host.log of the control hosts; failover and schema changes need a leader",
    );
  return check(
    "leaders",
    "well",
    partitions.map(({ partition, leader, term }) => `${partition}: ${leader}, term ${term}`).join("; "),
  );
}

function nodesUp({ nodes }: Findings): Check {
  const down = nodes.filter(({ state }) => state === "down").map(({ id }) => id);
  const draining = nodes.filter((node) => node.draining && node.replicas > 0).map(({ id }) => id);
  if (down.length > 0)
    return check(
      "nodes",
      "wrong",
      `down: ${down.join(", ")}`,
      "Check host.log in the node's folder. If the node is permanently lost: foreshard remove NODE",
    );
  if (draining.length > 0)
    return check(
      "nodes",
      "warning",
      `draining: ${draining.join(", ")}`,
      "Follow progress with foreshard moves --watch, or cancel with foreshard undrain NODE",
    );
  return check("nodes", "well", `${nodes.length} are up`);
}

function load({ verdict: { state, summary, remedy, evidence } }: Findings): Check {
  const states = { ok: "well", saturated: "warning", unknown: remedy === "" ? "unknown" : "warning" } as const;
  return { ...check("load", states[state], summary, remedy), evidence };
}

/** An announced overload is a warning. One that is only forecast does not fail the check. */
function outlook({ overloads = [] }: Findings): Check[] {
  return overloads.map(({ event, summary, remedy }) =>
    check("outlook", event === undefined ? "well" : "warning", summary, remedy),
  );
}

function numberOfNodes({ scaling }: Findings): Check[] {
  if (scaling === undefined) return [];
  const { text = scaling.silence ?? "", troubles = [] } = scaling;
  if (troubles.length === 0) return [check("scaling", text === "" ? "unknown" : "well", text)];
  return troubles.map((trouble) => {
    const [found = "", ...remedy] = trouble.split(": ");
    return check("scaling", "warning", found, remedy.join(": "));
  });
}

function serving({ fragments }: Findings): Check {
  const closed = fragments.filter((fragment) => !fragment.serving);
  if (closed.length === 0) return check("fragments", "well", `all ${fragments.length} are available`);
  return check(
    "fragments",
    "wrong",
    `${closed.length} of ${fragments.length} are unavailable: ${named(closed)}`,
    "This is normal for a few seconds after a failover; otherwise see foreshard incidents",
  );
}

function copies({ fragments, tables, nodes }: Findings): Check {
  const wanted = new Map(tables.map(({ name, replicas }) => [name, replicas]));
  const up = new Set(nodes.filter(({ state }) => state === "up").map(({ id }) => id));
  const requiredReplicas = ({ wanted: own, table }: Fragment): number => own ?? wanted.get(table) ?? 1;
  const short = fragments.filter((fragment) => {
    const ready = fragment.replicas.filter(({ node, state }) => state === "ready" && up.has(node)).length;
    return ready < requiredReplicas(fragment);
  });
  if (short.length === 0) return check("copies", "well", "all fragments are fully replicated");
  const remedy = replicationRemedy(nodes, Math.max(...short.map(requiredReplicas)));
  return check("copies", "warning", `${short.length} fragments are under-replicated: ${named(short)}`, remedy);
}

/** Whether replicas may be placed on the node. */
export function acceptsReplicas({ state, draining }: Pick<NodeInfo, "state" | "draining">): boolean {
  return state === "up" && !draining;
}

function replicationRemedy(nodes: readonly Node[], wanted: number): string {
  const places = nodes.filter(acceptsReplicas).length;
  if (places >= wanted)
    return "Replicas are being rebuilt (see foreshard fragments). If there is no progress, check free disk space";
  const draining = nodes.filter((node) => node.state === "up" && node.draining).map(({ id }) => id);
  const undrain = draining.length === 0 ? "" : `cancel a drain (foreshard undrain ${draining[0]}), `;
  return `${places} ${places === 1 ? "node" : "nodes"} can hold replicas but ${wanted} are required: ${undrain}start another node, or restart a failed one`;
}

function moves({ moves: all, nowMs }: Findings): Check {
  const stalled = all.filter(({ phases, startedMs, progress }) => {
    const since = phases.at(-1)?.atMs ?? startedMs;
    return nowMs - since > thresholds.stalledMoveMs && (progress?.bytesPerSecond ?? 0) === 0;
  });
  const late = all.filter(({ deadlineMs, phase }) => deadlineMs > 0 && nowMs > deadlineMs && phase === "copying");
  if (stalled.length > 0)
    return check(
      "moves",
      "warning",
      stalled
        .map(({ move, phase, waitsFor }) => `move ${move} is stalled in phase ${phase}, waiting for ${waitsFor}`)
        .join("; "),
      "Before the handover: foreshard move cancel NUMBER; after it: foreshard move rollback NUMBER",
    );
  if (late.length > 0)
    return check(
      "moves",
      "warning",
      `past their deadline: ${late.map(({ move }) => move).join(", ")}`,
      "Raise --copy-ceiling to copy faster",
    );
  return check("moves", "well", all.length === 0 ? "none in progress" : `${all.length} in progress`);
}

function transactions({ held }: Findings): Check[] {
  if (held === undefined) return [check("transactions", "unknown", "the locks could not be listed")];
  if (held.length === 0) return [check("transactions", "well", "no long-held locks")];
  const places = [...new Set(held.map(({ table, fragment }) => `${table}/${fragment}`))];
  const rows = held.length === 1 ? "1 row is" : `${held.length} rows are`;
  const longestMs = Math.max(...held.map(({ heldMs }) => heldMs));
  return [
    check(
      "transactions",
      "warning",
      `${rows} locked for up to ${Math.round(longestMs / 1000)} s, in ${places.slice(0, 6).join(" ")}`,
      "Locks are released once all fragments of the transaction are available; see foreshard transactions",
    ),
  ];
}

const firstForecast = "the first forecast comes a minute after the first query";

function forecasters({ forecasters: all, measured }: Findings): Check {
  if (all === undefined) return check("forecasters", "unknown", "no tables yet");
  const isUp = measured?.hasForecaster === true;
  if (all.length === 0 && (isUp || measured === undefined))
    return check("forecasters", isUp ? "well" : "unknown", `no forecasts yet; ${firstForecast}`);
  if (all.length === 0)
    return check(
      "forecasters",
      "warning",
      "no forecaster is reporting",
      `Start the cluster with --forecasters 1 or more; ${firstForecast}`,
    );
  const stale = staleText(all);
  if (stale !== undefined)
    return check(
      "forecasters",
      "warning",
      `${stale}, so no node is removed`,
      "Check that NATS has room for the stream FORESHARD_LOAD, and that the forecaster has CPU; it catches up by itself",
    );
  const failing = all.filter(({ fitsFailed }) => fitsFailed > 0);
  const behind = all.filter(({ fitWaitMs }) => fitWaitMs > 10 * 60_000);
  if (behind.length > 0)
    return check(
      "forecasters",
      "warning",
      `model fitting is behind on ${behind.map(({ id }) => id).join(", ")}`,
      "Raise --forecasters to spread the work",
    );
  if (failing.length > 0)
    return check(
      "forecasters",
      "warning",
      failing.map(({ id, fitsFailed }) => `${id}: ${fitsFailed} fits failed`).join("; "),
      "Check host.log of the forecaster",
    );
  return check("forecasters", "well", all.map(({ id, series }) => `${id}: ${series} series`).join("; "));
}

function versions({ versions: found, ownVersion }: Findings): Check {
  if (found.length === 0) return check("versions", "unknown", "no router reported its version");
  const others = [...new Set(found.filter((version) => version !== ownVersion))];
  if (others.length === 0) return check("versions", "well", `${ownVersion} everywhere`);
  return check(
    "versions",
    "warning",
    `this command is ${ownVersion}, the cluster runs ${others.join(", ")}`,
    "Use the same version on both sides",
  );
}

function named(fragments: readonly Fragment[]): string {
  const first = fragments.slice(0, 6).map(({ table, id }) => `${table}/${id}`);
  return `${first.join(" ")}${fragments.length > 6 ? " …" : ""}`;
}

// Checks for open incidents, and for recent ones that deserve a look.

const recentMs = 24 * 3_600_000;
/** These need no action once they are over. */
const routineIncidents: readonly string[] = ["nodeLost", "parkedDiscarded"];

function incidentCheck(all: readonly Omit<IncidentInfo, "fragments">[], nowMs: number): Check {
  const open = all.filter(isOpen);
  const refused = open.filter(({ outcome }) => outcome === "refused");
  const recent = all.filter(
    ({ atMs, what, endedMs }) => nowMs - atMs < recentMs && endedMs === undefined && !routineIncidents.includes(what),
  );
  const lost = all.filter(({ atMs, what }) => nowMs - atMs < recentMs && what === "nodeLost").map(({ node }) => node);
  const loss = refused.find(({ what }) => what === "ledgerLost");
  if (loss !== undefined)
    return check("incidents", "wrong", loss.note, "Keep the nodes' folders, and run foreshard recover");
  if (refused.length > 0)
    return check(
      "incidents",
      "wrong",
      `${refused.length} left fragments unavailable: ${[...new Set(refused.map(({ what }) => what))].join(", ")}`,
      "See foreshard incidents, and restore the folder of the node that has the missing writes",
    );
  if (open.length > 0) {
    const more = open.length > 1 ? ` (and ${open.length - 1} more)` : "";
    return check("incidents", "warning", `${open[0]?.note}${more}`, "See foreshard incidents");
  }
  if (recent.length > 0)
    return check(
      "incidents",
      "warning",
      `${recent.length} in the last day: ${[...new Set(recent.map(({ what }) => what))].join(", ")}`,
      "foreshard incidents",
    );
  // Past node failures do not fail this check; the node check reports whether those nodes are still down.
  const hasEnded = all.some(({ endedMs }) => endedMs !== undefined && nowMs - endedMs < recentMs);
  const none = hasEnded ? "those of the last day have ended" : "none in the last day";
  const found = lost.length === 0 ? none : `nodes that failed in the last day: ${[...new Set(lost)].join(", ")}`;
  return check("incidents", "well", found);
}
