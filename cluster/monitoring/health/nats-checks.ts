// Health checks of the NATS servers: version, durability, account limits, availability and balance.

import type { NatsLoad } from "../../../src/control/nats/balancer.js";
import { compareVersions, installAdvice, isOutdated, recommendedVersion } from "../../nats-server/server-version.js";
import type { NatsStatus } from "../../nats-server/status.js";
import { thresholds } from "../tuning.js";
import type { Check } from "./checks.js";
import type { MachineReport } from "./machine-status.js";

const MiB = 1024 * 1024;

/** `version` is that of the server that this process reached. `status` is undefined if no supervisor answered. */
export function natsChecks(
  version: string,
  status: NatsStatus | undefined,
  machines: readonly MachineReport[],
): Check[] {
  const durability = status?.source === "external" ? [durabilityCheck] : [];
  const versions = [version, ...machines.flatMap(({ natsVersions }) => Object.values(natsVersions))];
  const source = machines.some(({ natsSource }) => natsSource === "bundled") ? "bundled" : status?.source;
  const unlisted = (status?.load?.servers.length ?? 0) === 0 ? [unlistedCheck(status)] : [];
  return [
    serverCheck([...new Set(versions)].sort(compareVersions), source),
    ...durability,
    ...unlisted,
    ...natsStatusChecks(status),
  ];
}

function unlistedCheck(status: NatsStatus | undefined): Check {
  const found = status === undefined ? "no supervisor has answered" : "JetStream has not listed them";
  return { name: "nats servers", state: "unknown", found, remedy: "" };
}

/** The checks whose result can change while the cluster runs. */
export function natsStatusChecks(status: NatsStatus | undefined): Check[] {
  const account = status?.source === "external" ? [accountCheck(status.account)] : [];
  const load = status?.load;
  return load === undefined || load.servers.length < 2 ? account : [...account, downCheck(load) ?? balanceCheck(load)];
}

function downCheck({ servers }: NatsLoad): Check | undefined {
  const down = servers.flatMap(({ name, isUp }) => (isUp ? [] : name));
  if (down.length === 0) return undefined;
  const remedy = "Restart or replace it: a stream stops when most of its servers are down";
  return { name: "nats servers", state: "warning", found: `down: ${down.join(", ")}`, remedy };
}

/** Imbalance costs only capacity, so it yields advice rather than a failure. */
function balanceCheck({ balancing, isBlocked }: NatsLoad): Check {
  const remedy = isBlocked ? "Remove this cause to spread the load; foreshard top shows each server" : "";
  return { name: "nats balance", state: "well", found: balancing, remedy };
}

/**
 * An outdated server yields advice rather than a failure, because scripts wait for `doctor` to pass on a healthy
 * cluster.
 */
function serverCheck(versions: readonly string[], source: NatsStatus["source"] | undefined): Check {
  const name = "nats-server";
  const outdated = versions.find(isOutdated);
  if (source !== "bundled" && outdated === undefined)
    return { name, state: "well", found: versions.join(", "), remedy: "" };
  const what = source === "bundled" ? `the bundled ${outdated ?? versions[0]}, a third party's copy,` : outdated;
  const remedy =
    source === "external"
      ? `Upgrade the NATS servers to ${recommendedVersion} or newer`
      : `For production, ${installAdvice} and restart the cluster`;
  return { name, state: "well", found: `${what} is outdated and has known defects`, remedy };
}

const durabilityCheck: Check = {
  name: "durability",
  state: "unknown",
  found: "not checked: writes survive a power loss only if the NATS servers have sync_interval: always",
  remedy: "",
};

function accountCheck(account: NatsStatus["account"]): Check {
  const name = "nats account";
  if (account === undefined)
    return { name, state: "unknown", found: "JetStream did not report its limits", remedy: "" };
  const { storageBytes, maxStorageBytes, consumers, maxConsumers } = account;
  const limit = maxStorageBytes === null ? "" : ` of ${Math.round(maxStorageBytes / MiB)}`;
  const found = `${Math.round(storageBytes / MiB)}${limit} MiB of storage used`;
  if (maxStorageBytes !== null && storageBytes >= maxStorageBytes * thresholds.natsStorageShare) {
    // One log record takes up to 1 MiB.
    const state = maxStorageBytes - storageBytes < MiB ? "wrong" : "warning";
    return { name, state, found, remedy: "Raise max_file of the account: at the limit, writes fail with LOG_FULL" };
  }
  if (maxConsumers !== null && consumers >= maxConsumers)
    return {
      name,
      state: "warning",
      found: `${consumers} of ${maxConsumers} consumers used`,
      remedy: "Raise max_consumers of the account: a new or restarted process cannot serve without one",
    };
  return { name, state: "well", found, remedy: "" };
}
