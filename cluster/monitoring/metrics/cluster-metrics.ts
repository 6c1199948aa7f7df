// Metrics of nodes, tables, replicas, leaders, leases, moves and incidents.

import { isOpen } from "../../../src/control/ledger/incidents.js";
import type { ClusterView } from "../../../src/control/ledger/view.js";
import { wantedReplicas } from "../../../src/control/placement/repair.js";
import type { ClusterMonitor } from "../collector/monitor.js";
import { currentTarget } from "../collector/node-target.js";
import type { MetricSet } from "./metric-set.js";
import { otherTables, type TableNames } from "./tables.js";

interface TableSum {
  fragments: number;
  serving: number;
  missing: number;
  rows: number;
  bytes: number;
  lag: number;
}

export function clusterMetrics({ gauge, counter }: MetricSet, monitor: ClusterMonitor, names: TableNames): () => void {
  const ready = gauge("foreshard_ready", "1 if a router responds, all leaders are elected and all nodes are up");
  const nodeUp = gauge("foreshard_node_up", "1 if the node is up", ["node", "zone"]);
  const draining = gauge("foreshard_node_draining", "1 while the node is draining", ["node"]);
  const wanted = gauge("foreshard_nodes_wanted", "Desired node count, including draining nodes", ["kept"]);
  const beats = gauge("foreshard_heartbeat_age_seconds", "Time since the last heartbeat", ["node"]);
  const free = gauge("foreshard_node_disk_free_bytes", "Free disk space", ["node"]);
  const rowsRead = counter("foreshard_node_copy_rows_read_total", "Rows read for copies and comparisons", ["node"]);
  const copies = gauge("foreshard_replicas", "Replicas by state", ["node", "state"]);
  const lag = gauge("foreshard_replication_lag_records", "Log records that the slowest replica lacks", ["table"]);
  const tables = gauge("foreshard_tables", "Number of tables");
  const fragments = gauge("foreshard_fragments", "Fragments of the table", ["table"]);
  const serving = gauge("foreshard_fragments_serving", "Fragments with an available primary", ["table"]);
  const missing = gauge("foreshard_replicas_missing", "Required replicas that are not ready", ["table"]);
  const rows = gauge("foreshard_table_rows", "Rows in the table", ["table"]);
  const bytes = gauge("foreshard_table_bytes", "Bytes of keys and documents", ["table"]);
  const term = gauge("foreshard_leader_term", "Current term", ["partition"]);
  const hasLeader = gauge("foreshard_leader_elected", "1 if there is a leader", ["partition", "leader"]);
  const leaseAge = gauge("foreshard_leader_lease_age_seconds", "Time since the lease was renewed", ["partition"]);
  const ledger = gauge("foreshard_ledger_sequence", "Sequence of the last metadata record", ["partition"]);
  const moves = gauge("foreshard_moves_under_way", "Moves in progress", ["strategy", "phase"]);
  const oldest = gauge("foreshard_move_oldest_seconds", "Age of the oldest move");
  const moveBytes = gauge("foreshard_move_bytes_per_second", "Total copy rate");
  const moved = counter("foreshard_moves_total", "Finished moves", ["strategy", "outcome"]);
  const incidents = gauge("foreshard_incidents", "The last hundred incidents, by outcome", ["outcome"]);
  const openIncidents = gauge("foreshard_incidents_open", "Incidents whose condition still holds", ["kind"]);

  function writeNodes(): void {
    const up = monitor.poller.nodes();
    const isServed = monitor.poller.partitions()?.every(({ term: held }) => held > 0) ?? false;
    // No poll runs without a connection, so the last results remain.
    ready(monitor.isConnected() && isServed && up.length > 0 && up.every(({ state }) => state === "up") ? 1 : 0);
    for (const { id, zone, state, draining: leaves } of up) {
      nodeUp(state === "up" ? 1 : 0, { node: id, zone });
      draining(leaves ? 1 : 0, { node: id });
    }
    const figures = currentTarget(monitor);
    if (figures !== undefined) {
      wanted(figures.scaled, { kept: "no" });
      wanted(figures.running - figures.scaled, { kept: "yes" });
    }
    const nowMs = performance.now();
    for (const [node, status] of monitor.replicas.nodes()) {
      beats((nowMs - status.heardAtMs) / 1000, { node });
      if (status.freeBytes !== undefined) free(status.freeBytes, { node });
      if (status.rowsRead !== undefined) rowsRead(status.rowsRead, { node });
      for (const [state, count] of monitor.replicas.states(node)) copies(count, { node, state });
    }
  }

  function sumTables(view: ClusterView, sums: Map<string, TableSum>): void {
    const statuses = monitor.replicas.fragments();
    const up = [...view.nodes.values()].filter(({ state }) => state === "up").length;
    for (const fragment of view.fragments.values()) {
      const name = names.of(view.partition, fragment.table) ?? otherTables;
      const sum = sums.get(name) ?? { fragments: 0, serving: 0, missing: 0, rows: 0, bytes: 0, lag: 0 };
      sums.set(name, sum);
      const status = statuses.get(fragment.id);
      const ready = fragment.replicas.filter(
        ({ node, state }) => state === "ready" && view.nodes.get(node)?.state === "up",
      );
      sum.fragments++;
      if (fragment.activatedEpoch === fragment.epoch) sum.serving++;
      sum.missing += Math.max(0, wantedReplicas(view, fragment) - ready.length);
      sum.rows += status?.rows ?? 0;
      sum.bytes += status?.bytes ?? 0;
      if (up > 0) sum.lag = Math.max(sum.lag, status?.lagRecords ?? 0);
    }
  }

  function writeTables(): void {
    const sums = new Map<string, TableSum>();
    let count = 0;
    for (const view of monitor.poller.views().values()) {
      count += view.tables.size;
      sumTables(view, sums);
    }
    tables(count);
    for (const [table, sum] of sums) {
      fragments(sum.fragments, { table });
      serving(sum.serving, { table });
      missing(sum.missing, { table });
      rows(sum.rows, { table });
      bytes(sum.bytes, { table });
      lag(sum.lag, { table });
    }
  }

  function writeLeaders(): void {
    for (const { partition, term: held, leader, seq } of monitor.poller.partitions() ?? []) {
      const labels = { partition: String(partition) };
      term(held, labels);
      hasLeader(monitor.isConnected() && held > 0 && leader !== "" ? 1 : 0, { ...labels, leader });
      ledger(seq, labels);
    }
    for (const [partition, ageMs] of monitor.leaseAges()) leaseAge(ageMs / 1000, { partition: String(partition) });
  }

  function writeMoves(): void {
    const underWay = new Map<string, number>();
    let oldestMs = Date.now();
    let pace = 0;
    for (const { strategy, phase, startedMs, progress } of monitor.poller.moves()) {
      const key = `${strategy} ${phase}`;
      underWay.set(key, (underWay.get(key) ?? 0) + 1);
      oldestMs = Math.min(oldestMs, startedMs);
      pace += progress?.bytesPerSecond ?? 0;
    }
    for (const [key, count] of underWay) {
      const [strategy = "", phase = ""] = key.split(" ");
      moves(count, { strategy, phase });
    }
    oldest(underWay.size === 0 ? 0 : (Date.now() - oldestMs) / 1000);
    moveBytes(pace);
    for (const [key, count] of monitor.endedMoves()) {
      const [strategy = "", outcome = ""] = key.split(" ");
      moved(count, { strategy, outcome });
    }
    for (const kind of ["healed", "refused", "noticed"])
      incidents(monitor.poller.incidents().filter(({ outcome }) => outcome === kind).length, { outcome: kind });
    const open = monitor.poller.incidents().filter(isOpen);
    for (const kind of ["refused", "copyStalled", "indexStalled", "backupStalled"])
      openIncidents(open.filter(({ what, outcome }) => what === kind || outcome === kind).length, { kind });
  }

  return () => {
    writeNodes();
    writeTables();
    writeLeaders();
    writeMoves();
  };
}
