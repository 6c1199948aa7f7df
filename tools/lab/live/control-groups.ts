// Limits the CPU, memory and disk reads of processes with Linux control groups (v1 or v2), as a container runtime does.
// Invariant: groups are created only beneath this process's own group, so its limits continue to apply.

import { existsSync, mkdirSync, readFileSync, realpathSync, rmdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { until } from "../../../cluster/nats-server/until.js";
import type { Cleanup } from "./cleanup.js";

export type Resource = "cpu" | "memory" | "io";
type Version = 1 | 2;
/** Control files with their contents, in the order in which to write them. */
type Files = Readonly<Record<string, string>>;

export interface Controller {
  readonly version: Version;
  /** The directory of this process's group. */
  readonly folder: string;
}

/** Counted since a group was created. */
export interface GroupUsage {
  readonly reads: number;
  readonly readBytes: number;
  readonly oomKills: number;
}

/** The kernel rejects smaller quotas. */
const minQuotaUs = 1000;

/** Finds a controller, given the contents of /proc/self/cgroup and /proc/self/mountinfo. */
export function findController(resource: Resource, cgroup: string, mountinfo: string): Controller | undefined {
  const isListed = (list = ""): boolean => list.split(",").includes(resource === "io" ? "blkio" : resource);
  const memberships = [...cgroup.matchAll(/^\d+:([^:]*):(.*)$/gm)];
  const own = memberships.find(([, names]) => isListed(names)) ?? memberships.find(([, names]) => names === "");
  if (own === undefined) return undefined;
  const version = own[1] === "" ? 2 : 1;
  const mounts = mountinfo.matchAll(/^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S+ (\S+)$/gm);
  for (const [, root = "", mountPoint = "", type, options] of mounts) {
    const path = relative(root, own[2] ?? "");
    if ((version === 2 ? type === "cgroup2" : isListed(options)) && !path.startsWith(".."))
      return { version, folder: join(mountPoint, path) };
  }
  return undefined;
}

export function quotaFiles(version: Version, cores: number, periodMs: number): Files {
  const periodUs = Math.round(periodMs * 1000);
  const quotaUs = Math.round(cores * periodUs);
  if (!(quotaUs >= minQuotaUs))
    throw new Error(`${cores} cores is less than 1 ms per period of ${periodMs} ms; raise --cpu-period`);
  if (version === 2) return { "cpu.max": `${quotaUs} ${periodUs}` };
  return { "cpu.cfs_period_us": String(periodUs), "cpu.cfs_quota_us": String(quotaUs) };
}

/** Weights a group like a container that requests these cores. */
export function weightFiles(version: Version, cores: number): Files {
  return version === 2
    ? { "cpu.weight": String(Math.min(10_000, Math.ceil(100 * cores))) }
    : { "cpu.shares": String(Math.max(2, Math.round(1024 * cores))) };
}

/** The limit includes the page cache that the group's processes fill. They may not swap. */
export function memoryFiles(version: Version, mebibytes: number): Files {
  const bytes = String(Math.round(mebibytes * 2 ** 20));
  return version === 2
    ? { "memory.max": bytes, "memory.swap.max": "0" }
    : { "memory.limit_in_bytes": bytes, "memory.swappiness": "0" };
}

/** Rates are per second; 0 means no limit. */
export function readLimitFiles(version: Version, disk: string, reads = 0, megabytes = 0): Files {
  const [iops, bps] = [Math.ceil(reads), Math.ceil(megabytes * 1e6)];
  if (version === 2) return { "io.max": `${disk} riops=${iops || "max"} rbps=${bps || "max"}` };
  return { "blkio.throttle.read_iops_device": `${disk} ${iops}`, "blkio.throttle.read_bps_device": `${disk} ${bps}` };
}

/** `contentsOf` returns the text of a group's control file, or nothing if its version has no such file. */
export function parseUsage(disk: string, contentsOf: (file: string) => string): GroupUsage {
  const count = (file: string, prefix: string): number =>
    Number(new RegExp(`^${prefix}(\\d+)`, "m").exec(contentsOf(file))?.[1] ?? 0);
  return {
    reads: count("blkio.throttle.io_serviced", `${disk} Read `) + count("io.stat", `${disk} .*rios=`),
    readBytes: count("blkio.throttle.io_service_bytes", `${disk} Read `) + count("io.stat", `${disk} .*rbytes=`),
    oomKills: count("memory.oom_control", "oom_kill ") + count("memory.events", "oom_kill "),
  };
}

/** The disk that holds a path, as MAJOR:MINOR. The kernel limits whole disks, not partitions. */
export function diskOf(path: string): string {
  const { dev } = statSync(path);
  const device = `/sys/dev/block/${(dev >>> 8) & 0xfff}:${(dev & 0xff) | ((dev >>> 12) & 0xfff00)}`;
  if (!existsSync(device)) throw new Error(`${path} is not on a block device; set TMPDIR to a folder on ext4 or XFS`);
  return read(existsSync(join(device, "partition")) ? dirname(realpathSync(device)) : device, "dev").trim();
}

export class ControlGroups {
  private readonly prefix = `foreshard-lab-${crypto.randomUUID().slice(0, 8)}-`;
  private readonly controllers = new Map<Resource, Controller>();

  /** Creates the named groups, which cleanup removes. Throws an explanation if this process cannot set the limits. */
  constructor(cleanup: Cleanup, resources: readonly Resource[], names: readonly string[]) {
    try {
      for (const resource of resources) {
        const controller = findController(resource, read("/proc/self", "cgroup"), read("/proc/self", "mountinfo"));
        if (controller === undefined) throw new Error(`no ${resource} controller is mounted`);
        this.controllers.set(resource, controller);
      }
      for (const [resource, { version, folder }] of this.controllers)
        if (version === 2) this.enable(cleanup, resource, folder);
      for (const folder of names.flatMap((name) => this.foldersOf(name))) createGroup(cleanup, folder);
    } catch (error) {
      throw new Error(
        `Resource limits are unavailable (${error instanceof Error ? error.message : error}). They need Linux and a ` +
          "writable control group: run as root, or under `systemd-run --user --scope -p Delegate=yes`.",
      );
    }
  }

  /** A group has one directory in v2, and one for each resource in v1. */
  foldersOf(name: string): readonly string[] {
    return [...new Set([...this.controllers.values()].map(({ folder }) => join(folder, this.prefix + name)))];
  }

  /** Does nothing for a resource that the groups do not control. */
  set(name: string, resource: Resource, filesOf: (version: Version) => Files): void {
    const controller = this.controllers.get(resource);
    if (controller === undefined) return;
    for (const [file, text] of Object.entries(filesOf(controller.version))) {
      const path = join(controller.folder, this.prefix + name, file);
      // A kernel without swap has no file for it.
      if (!file.includes("swap") || existsSync(path)) writeFileSync(path, text);
    }
  }

  add(name: string, pid: number): void {
    for (const folder of this.foldersOf(name)) move(pid, folder);
  }

  usage(name: string, disk: string): GroupUsage {
    return parseUsage(disk, (file) => {
      const folder = this.foldersOf(name).find((one) => existsSync(join(one, file)));
      return folder === undefined ? "" : read(folder, file);
    });
  }

  /** In v2, only the root group, which has no type, may have both processes and limited children. */
  private enable(cleanup: Cleanup, resource: Resource, folder: string): void {
    if (read(folder, "cgroup.subtree_control").split(/\s/).includes(resource)) return;
    const others = join(folder, `${this.prefix}others`);
    if (existsSync(join(folder, "cgroup.type")) && !existsSync(others)) {
      createGroup(cleanup, others);
      moveAll(folder, others);
    }
    writeFileSync(join(folder, "cgroup.subtree_control"), `+${resource}`);
    cleanup.later(() => writeFileSync(join(folder, "cgroup.subtree_control"), `-${resource}`));
  }
}

/** On cleanup, processes that still run return to the parent group. */
function createGroup(cleanup: Cleanup, folder: string): void {
  mkdirSync(folder);
  // This fails while a process in the group is exiting.
  const remove = async (): Promise<boolean> => {
    moveAll(folder, dirname(folder));
    rmdirSync(folder);
    return true;
  };
  cleanup.later(async () => {
    if (!(await until(() => remove().catch(() => false), 10_000, 20)))
      throw new Error(`a control group is still in use; remove ${folder}`);
  });
}

function read(folder: string, file: string): string {
  return readFileSync(join(folder, file), "utf8");
}

function moveAll(from: string, to: string): void {
  for (const pid of read(from, "cgroup.procs").match(/\d+/g) ?? []) move(Number(pid), to);
}

function move(pid: number, folder: string): void {
  try {
    writeFileSync(join(folder, "cgroup.procs"), String(pid));
  } catch (error) {
    const hasExited = error instanceof Error && "code" in error && error.code === "ESRCH";
    if (!hasExited) throw error;
  }
}
