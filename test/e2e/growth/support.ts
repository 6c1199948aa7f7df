// Machines that are started and operated with the documented commands, and an application that writes meanwhile.

import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { Client } from "../../../cluster/client/index.js";
import { until } from "../../../cluster/nats-server/until.js";
import { hasEnded, killProcessTree } from "../../../tools/lab/live/processes.js";

const scriptOf = (name: string): string => fileURLToPath(new URL(`../../../scripts/${name}.js`, import.meta.url));
const limitMs = 150_000;

export async function eventually(what: () => string, holds: () => boolean | Promise<boolean>): Promise<void> {
  if (!(await until(holds, limitMs, 20))) assert.fail(`timed out: ${what()}`);
}

export class Machine {
  /** What the latest `foreshard-start` has printed. */
  output = "";
  private child: ChildProcess | undefined;

  /** Commands run in `folder`, and in a network namespace if one is named. */
  constructor(
    readonly folder: string,
    private readonly space?: string,
  ) {}

  start(options = ""): void {
    const [program = "", ...words] = this.lineOf("start", options);
    this.output = "";
    this.child = spawn(program, words, { cwd: this.folder, stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [this.child.stdout, this.child.stderr]) stream?.on("data", (text) => (this.output += text));
  }

  async prints(pattern: RegExp): Promise<void> {
    const isOver = (): boolean => pattern.test(this.output) || this.child?.stderr?.readableEnded !== false;
    await eventually(() => `${pattern} in ${this.output}`, isOver);
    assert.match(this.output, pattern);
  }

  serves(): Promise<void> {
    return this.prints(/serves queries/);
  }

  async refusesToStart(options: string, why: RegExp): Promise<void> {
    const { code, errors } = await this.run("start", options);
    assert.equal(code, 1, errors);
    assert.match(errors, why);
  }

  /** Runs `foreshard`, and returns all that it printed. */
  async succeeds(line: string): Promise<string> {
    const { code, output, errors } = await this.run("foreshard", line);
    assert.equal(code, 0, `foreshard ${line}: ${output}${errors}\n${this.output}`);
    return line.includes("--json") ? output : errors + output;
  }

  async fails(line: string, why: RegExp): Promise<void> {
    const { code, errors } = await this.run("foreshard", line);
    assert.notEqual(code, 0);
    assert.match(errors, why);
  }

  async read(file: string) {
    return JSON.parse(await readFile(join(this.folder, file), "utf8"));
  }

  /** Ends the supervisor and its NATS servers at once. */
  async kill(): Promise<void> {
    const { child } = this;
    if (child?.pid === undefined || hasEnded(child)) return;
    await Promise.all([once(child, "exit"), killProcessTree(child.pid)]);
  }

  private run(script: string, line: string): Promise<{ code: unknown; output: string; errors: string }> {
    const [program = "", ...words] = this.lineOf(script, line);
    return new Promise((resolve) => {
      execFile(program, words, { cwd: this.folder, timeout: limitMs }, (error, output, errors) =>
        resolve({ code: error === null ? 0 : error.code, output, errors }),
      );
    });
  }

  private lineOf(script: string, line: string): readonly string[] {
    const inside = this.space === undefined ? [] : ["ip", "netns", "exec", this.space];
    return [...inside, process.execPath, scriptOf(script), ...line.split(" ").filter(Boolean)];
  }
}

/** Inserts one row after another, and remembers when each was acknowledged. */
export class Writer {
  readonly acknowledged = new Map<string, number>();
  readonly errors: string[] = [];
  private isStopping = false;

  constructor(
    db: Client,
    private readonly table: string,
  ) {
    void this.run(db);
  }

  /** Resolves after enough further writes to have reached most fragments. */
  advances(): Promise<void> {
    const count = this.acknowledged.size + 16;
    return eventually(
      () => `writes fail: ${this.errors.at(-1)}`,
      () => this.acknowledged.size >= count,
    );
  }

  stop(): void {
    this.isStopping = true;
  }

  async assertStored(db: Client, untilMs = Number.POSITIVE_INFINITY): Promise<void> {
    const lost = new Set([...this.acknowledged].flatMap(([key, atMs]) => (atMs <= untilMs ? [key] : [])));
    assert.ok(lost.size >= 16, "there are writes to judge");
    for await (const { key } of db.table(this.table).scan({ deadlineMs: 60_000 })) lost.delete(String(key));
    assert.deepEqual([...lost], []);
  }

  private async run(db: Client): Promise<void> {
    for (let number = 0; !this.isStopping; number++, await sleep(25)) {
      const key = `row${number}`;
      await db
        .table(this.table)
        .insert(key, { number }, { deadlineMs: 60_000 })
        .then(
          () => this.acknowledged.set(key, Date.now()),
          (error: unknown) => this.errors.push(String(error)),
        );
    }
  }
}
