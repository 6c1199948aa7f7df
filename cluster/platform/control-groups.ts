// Finds the control groups (v1 or v2) whose limits apply to this process: its own group, and all its ancestors.

import { readFileSync } from "node:fs";
import { posix } from "node:path";

/** Returns the text of a file, or "" if it cannot be read. */
export type ReadText = (path: string) => string;

export interface ControlGroup {
  readonly folder: string;
  readonly version: 1 | 2;
}

export function textOrEmpty(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}

/** Returns a function that lists the groups, innermost first. A process may be moved to another group at run time. */
export function controlGroupReader(read: ReadText, controller: "cpu" | "memory"): () => readonly ControlGroup[] {
  const mounts = read("/proc/self/mountinfo").split("\n");
  const v1 = mounts.find((line) => new RegExp(` - cgroup \\S+ \\S*\\b${controller}\\b`).test(line));
  const [, , , root, mount] = (v1 ?? mounts.find((line) => line.includes(" - cgroup2 ")) ?? "").split(" ");
  // Without /proc, fall back to the standard mount points, where a container sees its own group.
  if (root === undefined || mount === undefined)
    return () => [
      { folder: "/sys/fs/cgroup", version: 2 },
      { folder: `/sys/fs/cgroup/${controller}`, version: 1 },
    ];
  const version = v1 === undefined ? 2 : 1;
  const membership = version === 2 ? /^0::(.*)$/m : new RegExp(`^\\d+:[^:]*\\b${controller}\\b[^:]*:(.*)$`, "m");
  return () => {
    const path = posix.relative(root, membership.exec(read("/proc/self/cgroup"))?.[1] ?? root);
    const names = path === "" || path.startsWith("..") ? [] : path.split("/");
    const folders = [mount, ...names.map((_, at) => posix.join(mount, ...names.slice(0, at + 1)))];
    return folders.reverse().map((folder) => ({ folder, version }));
  };
}
