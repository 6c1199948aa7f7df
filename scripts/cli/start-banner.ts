// The text that `foreshard-start` prints once the cluster is ready.
// It shows the operator's password and the dashboard's token only for a single machine whose output is not the system
// journal. The output of a service or pod is kept in logs, which more people can read.

import { fstatSync } from "node:fs";
import { join, relative } from "node:path";
import { packageVersion } from "../../cluster/platform/version.js";
import { connectionFile } from "../../cluster/supervisor/connection-files.js";
import type { StartOptions } from "../../cluster/supervisor/options.js";
import { allTables } from "../../cluster/supervisor/readiness.js";
import type { RunningCluster } from "../../cluster/supervisor/running.js";

/** systemd names its stream by device and inode, because programs with other output inherit the variable. */
export function isJournal(fd: number, stream = process.env.JOURNAL_STREAM): boolean {
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(fd, { bigint: true });
  return stream === `${dev}:${ino}`;
}

export function bannerOf(cluster: RunningCluster, options: StartOptions, isLogged: boolean): string {
  const names = (lines: readonly { readonly id: string }[]): string => lines.map(({ id }) => id).join(" ");
  const near = relative(process.cwd(), cluster.dataDir) || ".";
  const where = near.startsWith("..") ? cluster.dataDir : near;
  const flag = where === "data" ? "" : ` --data-dir ${where}`;
  if (cluster.closedTables.includes(allTables))
    return `Foreshard is running, but serves no queries yet; see the reason above. In another terminal, run its command as: npx foreshard${flag} <command>`;
  const isPublic = isLogged || (options.machine ?? cluster.machine) !== undefined;
  const natsUrl = isPublic ? cluster.natsUrl.replace(/\/\/.*@/, "//") : cluster.natsUrl;
  const pageUrl = isPublic ? cluster.pageUrl?.replace(/\?.*/, "") : cluster.pageUrl;
  const summary = `
Foreshard ${packageVersion()} serves queries (ready in ${(cluster.startedInMs / 1000).toFixed(1)} s).

  nodes    ${names(cluster.nodes())}
  routers  ${names(cluster.routers())}
  control  ${names(cluster.control())}
  nats     ${natsUrl}${serversText(cluster)}
  data     ${cluster.dataDir}
${pageUrl === undefined ? "" : `  page     ${pageUrl}  (metrics at /metrics)\n`}${warnings(cluster, options)}`;
  if (isPublic)
    return `${summary}\nThe addresses with their password and token are in ${join(cluster.dataDir, connectionFile)}.`;
  return `${summary}
Try it from another terminal:

  npx foreshard${flag} table create users --fragments 8
  npx foreshard${flag} put users ada '{"name":"Ada","born":1815}'
  npx foreshard${flag} get users ada

or with any NATS client:

  nats req -s ${cluster.natsUrl} -H Content-Type:application/json \\
    foreshard.query.users.get '{"key":"ada"}'

Ctrl-C stops it.`;
}

/** Empty for a single locally started server. */
function serversText(cluster: RunningCluster): string {
  const started = cluster.natsServers().length;
  if (started === 1) return "";
  return `  (${started > 1 ? `${started} servers, ` : ""}streams in ${cluster.streamCopies === 1 ? "one copy" : `${cluster.streamCopies} copies`})`;
}

function warnings(cluster: RunningCluster, options: StartOptions): string {
  const lines: string[] = [];
  if (options.durability === "interval")
    lines.push("  durability is `interval`: a power loss may cost writes acknowledged in the last second.");
  if (options.nats !== undefined && cluster.streamCopies === 1)
    lines.push(
      "  the streams are not replicated: writes fail while their NATS server is down. A restart with three servers replicates them.",
    );
  if (cluster.closedTables.length > 0)
    lines.push(`  not all fragments serve yet: ${cluster.closedTables.join(", ")} (see \`npx foreshard incidents\`).`);
  return lines.map((line) => `${line}\n`).join("");
}
