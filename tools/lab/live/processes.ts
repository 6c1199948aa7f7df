// Lists, measures and signals the processes of a test cluster. Linux only (/proc).
// Invariant: only process trees started by the test are signalled. The process table is reread for each signal.

import { type ChildProcess, execFile } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { promisify } from "node:util";
import type { Cleanup } from "./cleanup.js";

export interface ProcessInfo {
  readonly pid: number;
  readonly parent: number;
  readonly args: readonly string[];
  readonly rssBytes: number;
  /** Total user and system CPU time. */
  readonly cpuMs: number;
  readonly isZombie: boolean;
}

/** A cluster process and its name, such as `n1`, `c1`, `r1` or `nats-0`. */
export interface NamedProcess {
  readonly name: string;
  readonly pid: number;
}

const pageBytes = 4096;
const tickMs = 10;

/** The process and its live descendants. */
export async function processTreeOf(root: number): Promise<readonly ProcessInfo[]> {
  const lines = allProcesses();
  const family = new Set([root]);
  // A child may be listed before its parent, so iterate to a fixed point.
  for (let before = 0; before !== family.size;) {
    before = family.size;
    for (const { pid, parent } of lines) if (family.has(parent)) family.add(pid);
  }
  return lines
    .filter(({ pid, isZombie }) => family.has(pid) && !isZombie)
    .map((line) => ({ ...line, args: argumentsOf(line.pid) }));
}

type CpuTime = Pick<ProcessInfo, "pid" | "cpuMs">;

/** CPU time used between two listings. Processes that exited in between are not counted. */
export function cpuMsBetween(before: readonly CpuTime[], after: readonly CpuTime[]): number {
  const earlier = new Map(before.map(({ pid, cpuMs }) => [pid, cpuMs]));
  return after.reduce((sum, { pid, cpuMs }) => sum + cpuMs - (earlier.get(pid) ?? 0), 0);
}

/** The hosts that run in processes of their own, and the servers. */
export function namedProcessesOf(family: readonly ProcessInfo[]): readonly NamedProcess[] {
  return family.flatMap((line) => {
    const name = nameOf(line);
    return name === undefined ? [] : [{ name, pid: line.pid }];
  });
}

/**
 * Resident memory, with each page counted once (PSS). RSS counts a store twice after it has grown, because LMDB maps
 * the file again and keeps the old mapping. This takes milliseconds for a large process.
 */
export function proportionalBytesOf(pid: number): number {
  return 1024 * Number(/^Pss:\s+(\d+)/m.exec(readProcFile(pid, "smaps_rollup") ?? "")?.[1]);
}

/** Heaps and stacks, resident or swapped. Unlike PSS, this does not depend on other processes. NaN after an exit. */
export function anonymousBytesOf(pid: number): number {
  const match = /^RssAnon:\s+(\d+).*^VmSwap:\s+(\d+)/ms.exec(readProcFile(pid, "status") ?? "");
  return 1024 * (Number(match?.[1]) + Number(match?.[2]));
}

/** The page faults for which the main thread had to wait for the disk. */
export function mainThreadFaultsOf(pid: number): number {
  return Number(readProcFile(pid, `task/${pid}/stat`)?.split(") ").at(-1)?.split(" ")[9]);
}

/** The CPU time of this process's children that have ended. */
export function endedChildrenCpuMs(): number {
  const [user, system] = readProcFile(process.pid, "stat")?.split(") ").at(-1)?.split(" ").slice(13) ?? [];
  return (Number(user) + Number(system)) * tickMs;
}

/** NaN if the process has exited. */
export function descriptorCountOf(pid: number): number {
  try {
    return readdirSync(`/proc/${pid}/fd`).length;
  } catch {
    return Number.NaN;
  }
}

/** Returns false if `pid` has exited or is not in the process tree of `root`. */
export async function signal(root: number, pid: number, how: NodeJS.Signals): Promise<boolean> {
  const family = await processTreeOf(root);
  if (!family.some((line) => line.pid === pid)) return false;
  return send(pid, how);
}

export async function signalProcessTree(root: number, how: NodeJS.Signals): Promise<void> {
  for (const { pid } of await processTreeOf(root)) send(pid, how);
}

/** Kills a process tree and returns its size. The root is stopped first so that it cannot restart children. */
export async function killProcessTree(root: number): Promise<number> {
  send(root, "SIGSTOP");
  const family = await processTreeOf(root);
  const others = family.filter(({ pid }) => pid !== root);
  for (const { pid } of others) send(pid, "SIGKILL");
  send(root, "SIGKILL");
  return family.length;
}

export function hasEnded({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode !== null || signalCode !== null;
}

/** Signals a child process and waits for it to exit. Sends SIGKILL after `limitMs`. */
export async function endChild(child: ChildProcess, how: NodeJS.Signals, limitMs = 10_000): Promise<void> {
  if (child.pid === undefined || hasEnded(child)) return;
  const ended = once(child, "exit");
  child.kill(how);
  const forced = setTimeout(() => child.kill("SIGKILL"), limitMs);
  await ended;
  clearTimeout(forced);
}

/** Returns the output of a program, or throws if it fails. Cleanup kills it. */
export async function runProgram(cleanup: Cleanup, program: string, args: readonly string[]): Promise<string> {
  const running = promisify(execFile)(program, args, { maxBuffer: 64 * 1024 * 1024 });
  cleanup.later(() => endChild(running.child, "SIGKILL"));
  const { stdout } = await running.catch((error: Error & { stdout?: string }) => {
    // Node quotes only the standard error, but `verify` names the failed fragments in its output.
    error.message += error.stdout?.slice(-8000) ?? "";
    throw error;
  });
  return stdout;
}

/** The last lines of a log file. */
export async function logTail(logFile: string): Promise<string> {
  const text = await readFile(logFile, "utf8").catch(() => "");
  return text.split("\n").slice(-15).join("\n");
}

function send(pid: number, how: NodeJS.Signals): boolean {
  try {
    return process.kill(pid, how);
  } catch {
    return false;
  }
}

function nameOf({ args }: ProcessInfo): string | undefined {
  const entry = args.findIndex((arg) => /process-entry\.c?js$/.test(arg));
  if (entry >= 0) return args[entry + 1];
  const server = /[/\\]nats[/\\](\d+)[/\\]nats-server\.conf$/.exec(args.at(-1) ?? "");
  // The shell that guards a server has the same last argument.
  return server === null || args.at(-2) !== "-c" ? undefined : `nats-${server[1]}`;
}

/** Reads synchronously, which takes a fraction of the CPU time. Measurements poll this on the machine under test. */
function allProcesses(): readonly Omit<ProcessInfo, "args">[] {
  return allProcessIds().flatMap((name) => readProcess(name) ?? []);
}

function allProcessIds(): readonly string[] {
  if (!existsSync("/proc")) throw new Error("this command requires Linux because it reads /proc");
  return readdirSync("/proc").filter((name) => /^\d+$/.test(name));
}

/** Returns undefined if the process has exited. */
function readProcFile(pid: number | string, file: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return undefined;
  }
}

function argumentsOf(pid: number): readonly string[] {
  return (readProcFile(pid, "cmdline") ?? "").split("\0").filter((arg) => arg !== "");
}

function readProcess(name: string): Omit<ProcessInfo, "args"> | undefined {
  const stat = readProcFile(name, "stat");
  if (stat === undefined) return undefined;
  // Field 2 is the command in parentheses and may contain spaces, so split from field 3 on.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const field = (number: number): number => Number(fields[number - 3]);
  return {
    pid: Number(name),
    parent: field(4),
    rssBytes: field(24) * pageBytes,
    cpuMs: (field(14) + field(15)) * tickMs,
    isZombie: fields[0] === "Z" || fields[0] === "X",
  };
}
