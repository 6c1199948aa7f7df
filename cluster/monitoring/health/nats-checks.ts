// Health checks of the NATS servers: version, durability, account limits, availability and balance.

import type { NatsLoad } from "../../../src/nats/balancer.js";
import { installAdvice, isOutdated, recommendedVersion } from "../../nats-server/server-version.js";
import type { NatsStatus } from "../../nats-server/status.js";
import { thresholds } from "../tuning.js";
import type { Check } from "./checks.js";

const MiB = 1024 * 1024;

/** `status` is undefined if no supervisor answered. */
export function natsChecks(version: string, status: NatsStatus | undefined): Check[] {
  const durability = status?.source === "external" ? [durabilityCheck] : [];
  return [serverCheck(version, status?.source), ...durability, ...natsStatusChecks(status)];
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
function serverCheck(version: string, source: NatsStatus["source"] | undefined): Check {
  const name = "nats-server";
  if (source !== "bundled" && !isOutdated(version)) return { name, state: "well", found: version, remedy: "" };
  const what = source === "bundled" ? `the bundled ${version}, a third party's copy,` : version;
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
