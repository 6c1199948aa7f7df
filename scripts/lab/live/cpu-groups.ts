// Limits the CPU of processes with Linux control groups (v1 or v2), as a container runtime does.
// Invariant: groups are created only beneath this process's own group, so its limits continue to apply.

import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { until } from "../../../cluster/nats-server/until.js";

export interface CpuController {
  readonly version: 1 | 2;
  /** The directory of this process's group. */
  readonly folder: string;
}

const prefix = "foreshard-lab-";
/** The kernel rejects smaller quotas. */
const minQuotaUs = 1000;

/** Finds the CPU controller, given the contents of /proc/self/cgroup and /proc/self/mountinfo. */
export function findCpuController(cgroup: string, mountinfo: string): CpuController | undefined {
  const hasCpu = (list = ""): boolean => list.split(",").includes("cpu");
  const memberships = [...cgroup.matchAll(/^\d+:([^:]*):(.*)$/gm)];
  const own = memberships.find(([, names]) => hasCpu(names)) ?? memberships.find(([, names]) => names === "");
  if (own === undefined) return undefined;
  const version = own[1] === "" ? 2 : 1;
  const mounts = mountinfo.matchAll(/^\S+ \S+ \S+ (\S+) (\S+) .* - (cgroup2?) \S+ (\S+)$/gm);
  for (const [, root = "", mountPoint = "", type, options] of mounts) {
    const path = relative(root, own[2] ?? "");
    if ((version === 2 ? type === "cgroup2" : hasCpu(options)) && !path.startsWith(".."))
      return { version, folder: join(mountPoint, path) };
  }
  return undefined;
}

/** The control files that set a quota, with their contents, in the order in which to write them. */
export function quotaFiles(version: 1 | 2, cores: number, periodMs: number): Readonly<Record<string, string>> {
  const periodUs = Math.round(periodMs * 1000);
  const quotaUs = Math.round(cores * periodUs);
  if (!(quotaUs >= minQuotaUs))
    throw new Error(`${cores} cores is less than 1 ms per period of ${periodMs} ms; raise --cpu-period`);
  if (version === 2) return { "cpu.max": `${quotaUs} ${periodUs}` };
  return { "cpu.cfs_period_us": String(periodUs), "cpu.cfs_quota_us": String(quotaUs) };
}

/** The control file that weights a group like a container that requests these cores, with its contents. */
export function weightFile(version: 1 | 2, cores: number): readonly [file: string, text: string] {
  return version === 2
    ? ["cpu.weight", String(Math.min(10_000, Math.ceil(100 * cores)))]
    : ["cpu.shares", String(Math.max(2, Math.round(1024 * cores)))];
}

export class CpuGroups {
  private readonly folders = new Map<string, string>();
  private hasEnabledController = false;

  private constructor(private readonly controller: CpuController) {}

  /** Throws an explanation if this process cannot set CPU quotas. */
  static async open(): Promise<CpuGroups> {
    let groups: CpuGroups | undefined;
    try {
      const controller = findCpuController(read("/proc/self", "cgroup"), read("/proc/self", "mountinfo"));
      if (controller === undefined) throw new Error("no CPU controller is mounted");
      groups = new CpuGroups(controller);
      groups.enableController();
      groups.setQuota("probe", 0.01, 100);
      return groups;
    } catch (error) {
      await groups?.remove();
      throw new Error(
        `CPU quotas are unavailable (${error instanceof Error ? error.message : error}). They need Linux and a ` +
          "writable control group: run as root, or under `systemd-run --user --scope -p Delegate=yes`.",
      );
    }
  }

  /** Creates the named group or changes its quota. */
  setQuota(name: string, cores: number, periodMs: number): void {
    for (const [file, text] of Object.entries(quotaFiles(this.controller.version, cores, periodMs)))
      writeFileSync(join(this.folderOf(name), file), text);
  }

  setWeight(name: string, cores: number): void {
    const [file, text] = weightFile(this.controller.version, cores);
    writeFileSync(join(this.folderOf(name), file), text);
  }

  /** Moves all threads of a process into the named group. */
  add(name: string, pid: number): void {
    move(pid, this.folderOf(name));
  }

  /** Removes all groups. Processes that still run return to this process's group. */
  async remove(): Promise<void> {
    const remaining: string[] = [];
    for (const folder of this.folders.values())
      if (!(await until(async () => this.tryRemove(folder), 5000, 20))) remaining.push(folder);
    this.folders.clear();
    const { folder } = this.controller;
    if (this.hasEnabledController && !readdirSync(folder).some((name) => name.startsWith(prefix)))
      writeFileSync(join(folder, "cgroup.subtree_control"), "-cpu");
    if (remaining.length > 0) throw new Error(`control groups are still in use; remove ${remaining.join(", ")}`);
  }

  private enableController(): void {
    const { version, folder } = this.controller;
    if (version === 1 || /\bcpu\b/.test(read(folder, "cgroup.subtree_control"))) return;
    writeFileSync(join(folder, "cgroup.subtree_control"), "+cpu");
    this.hasEnabledController = true;
  }

  private folderOf(name: string): string {
    const known = this.folders.get(name);
    if (known !== undefined) return known;
    const folder = join(this.controller.folder, `${prefix}${crypto.randomUUID().slice(0, 8)}-${name}`);
    mkdirSync(folder);
    this.folders.set(name, folder);
    // In v2, a group that contains processes can have only threaded children. The root, which has no type, is exempt.
    if (existsSync(join(this.controller.folder, "cgroup.type"))) writeFileSync(join(folder, "cgroup.type"), "threaded");
    return folder;
  }

  /** Fails while a process in the group is exiting. */
  private tryRemove(folder: string): boolean {
    try {
      const members = read(folder, this.controller.version === 1 ? "cgroup.procs" : "cgroup.threads");
      for (const pid of members.match(/\d+/g) ?? []) move(Number(pid), this.controller.folder);
      rmdirSync(folder);
      return true;
    } catch {
      return !existsSync(folder);
    }
  }
}

function read(folder: string, file: string): string {
  return readFileSync(join(folder, file), "utf8");
}

function move(pid: number, folder: string): void {
  try {
    writeFileSync(join(folder, "cgroup.procs"), String(pid));
  } catch (error) {
    const hasExited = error instanceof Error && "code" in error && error.code === "ESRCH";
    if (!hasExited) throw error;
  }
}
