// The health checks of `foreshard doctor` and the dashboard: pure functions that return a finding and a remedy.
// - A check without data reports `unknown`, never `well`.

import { fieldsOf } from "../../../src/kernel/fields.js";
import type {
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
import { thresholds } from "../tuning.js";
import { type Check, check } from "./check-result.js";
import { incidentCheck } from "./incidents.js";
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
  /** The version of each router; `ownVersion` is that of this process. */
  readonly versions: readonly string[];
  readonly ownVersion: string;
  /** Undefined: the metrics could not be read. */
  readonly metrics: ReadonlyMap<string, number> | undefined;
  /** Rows locked for at least `longLockMs`; undefined if unknown. */
  readonly held?: readonly Pick<LockInfo, "table" | "fragment" | "heldMs">[] | undefined;
  /** Undefined if autoscaling is off. */
  readonly scaling?: ScalingInfo | undefined;
  readonly storage?: StorageOutlook | undefined;
  /** How far the cluster's clock is ahead of the local one; undefined if unknown. */
  readonly skewMs: number | undefined;
}

export function checksOf(findings: Findings): Check[] {
  return [
    leaders(findings),
    nodesUp(findings),
    load(findings),
    ...numberOfNodes(findings),
    serving(findings),
    copies(findings),
    incidentCheck(findings.incidents, findings.nowMs),
    moves(findings),
    ...transactions(findings),
    forecasters(findings),
    versions(findings),
    clock(findings),
    ...storageChecks(findings.storage, Number(fieldsOf(findings.scaling).most) > findings.nodes.length),
    ...measured(findings),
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

function forecasters({ forecasters: all, metrics }: Findings): Check {
  if (all === undefined) return check("forecasters", "unknown", "no tables yet");
  const isUp = [...(metrics ?? [])].some(
    ([series, value]) => value === 1 && /^foreshard_host_up\{.*role="forecaster"/.test(series),
  );
  if (all.length === 0 && (isUp || metrics === undefined))
    return check("forecasters", isUp ? "well" : "unknown", `no forecasts yet; ${firstForecast}`);
  if (all.length === 0)
    return check(
      "forecasters",
      "warning",
      "no forecaster is reporting",
      `Start the cluster with --forecasters 1 or more; ${firstForecast}`,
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
    `this command is ${ownVersion}, routers are ${others.join(", ")}`,
    "Use the same version on both sides",
  );
}

function clock({ skewMs }: Findings): Check {
  if (skewMs === undefined) return check("clock", "unknown", "not checked: the dashboard is unreachable");
  if (Math.abs(skewMs) <= thresholds.maxSkewMs) return check("clock", "well", "within two seconds of this machine's");
  return check(
    "clock",
    "warning",
    `the cluster's clock is ${Math.round(Math.abs(skewMs) / 1000)} s ${skewMs > 0 ? "ahead of" : "behind"} this machine's`,
    "Use NTP: load samples and profile schedules depend on the clock",
  );
}

/** Checks based on metrics. */
function measured({ metrics }: Findings): Check[] {
  if (metrics === undefined)
    return [
      check(
        "figures",
        "unknown",
        "the metrics cannot be read from here",
        "Enable the dashboard (--page) and run this command on the cluster's machine",
      ),
    ];
  return [
    checkMinimum(
      metrics,
      "disks",
      "foreshard_node_disk_free_bytes",
      thresholds.minFreeBytes,
      (bytes) => `${(bytes / 1024 ** 3).toFixed(1)} GiB free`,
      "Free disk space: JetStream stops writing on a full disk",
    ),
    checkMaximum(
      metrics,
      "heartbeats",
      "foreshard_heartbeat_age_seconds",
      thresholds.maxHeartbeatSeconds,
      "Late heartbeats make the node lose its lease; check its host.log",
    ),
    checkMaximum(
      metrics,
      "leases",
      "foreshard_leader_lease_age_seconds",
      thresholds.maxLeaseSeconds,
      "The leader is not renewing its lease; check the control hosts",
    ),
    checkMaximum(
      metrics,
      "event loops",
      "foreshard_event_loop_delay_p99_seconds",
      thresholds.maxLoopDelaySeconds,
      "The process is stalling; check its CPU limit and the machine's load",
    ),
  ];
}

function seriesOf(
  metrics: ReadonlyMap<string, number>,
  name: string,
): { readonly label: string; readonly value: number }[] {
  return [...metrics].flatMap(([series, value]) =>
    series.startsWith(`${name}{`) ? [{ label: /="([^"]*)"/.exec(series)?.[1] ?? "?", value }] : [],
  );
}

function checkMaximum(
  metrics: ReadonlyMap<string, number>,
  name: string,
  metric: string,
  limit: number,
  remedy: string,
): Check {
  const all = seriesOf(metrics, metric);
  if (all.length === 0) return check(name, "unknown", "no data yet");
  const over = all.filter(({ value }) => value > limit);
  const highest = Math.max(...all.map(({ value }) => value));
  if (over.length === 0) return check(name, "well", `at most ${highest.toFixed(2)} s`);
  return check(name, "warning", over.map(({ label, value }) => `${label}: ${value.toFixed(2)} s`).join(", "), remedy);
}

function checkMinimum(
  metrics: ReadonlyMap<string, number>,
  name: string,
  metric: string,
  limit: number,
  format: (value: number) => string,
  remedy: string,
): Check {
  const all = seriesOf(metrics, metric);
  if (all.length === 0) return check(name, "unknown", "no node has reported its free space");
  const under = all.filter(({ value }) => value < limit);
  if (under.length > 0)
    return check(name, "wrong", under.map(({ label, value }) => `${label}: ${format(value)}`).join(", "), remedy);
  return check(name, "well", `at least ${format(Math.min(...all.map(({ value }) => value)))}`);
}

function named(fragments: readonly Fragment[]): string {
  const first = fragments.slice(0, 6).map(({ table, id }) => `${table}/${id}`);
  return `${first.join(" ")}${fragments.length > 6 ? " …" : ""}`;
}
