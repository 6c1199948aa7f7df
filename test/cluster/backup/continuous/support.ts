// Runs the command line against a test cluster.

import { type ChildProcess, execFile } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";

const cli = fileURLToPath(new URL("../../../../scripts/foreshard.js", import.meta.url));

export interface Ended {
  readonly code: number | null;
  readonly out: string;
  readonly errors: string;
}

export class Commands {
  private readonly children = new Set<ChildProcess>();

  constructor(private readonly url: string) {}

  /** `wrapper` is a command that runs the rest of its arguments. */
  start(args: readonly string[], wrapper: readonly string[] = []): { child: ChildProcess; ended: Promise<Ended> } {
    const { promise: ended, resolve } = Promise.withResolvers<Ended>();
    const [program = "", ...rest] = [...wrapper, process.execPath, cli, ...args];
    const options = { env: { ...process.env, FORESHARD_URL: this.url }, maxBuffer: 2 ** 26 };
    const child = execFile(program, rest, options, (_error, out, errors) =>
      resolve({ code: child.exitCode, out, errors }),
    );
    this.children.add(child);
    return { child, ended };
  }

  run(...args: readonly string[]): Promise<Ended> {
    return this.start(args).ended;
  }

  /** Throws unless the command succeeds. */
  async json(...args: readonly string[]) {
    const { code, out, errors } = await this.run(...args, "--json");
    if (code !== 0) throw new Error(`${args.join(" ")} failed: ${errors}`);
    return JSON.parse(out);
  }

  /** Resolves once the backup can restore all tables, with a function that ends it. */
  async backUp(folder: string, ...more: readonly string[]): Promise<(signal?: NodeJS.Signals) => Promise<Ended>> {
    const { child, ended } = this.start(["backup", "--continuous", "--out", folder, ...more]);
    const failed = ended.then(({ errors }) => Promise.reject(new Error(`the backup has ended: ${errors}`)));
    await Promise.race([once(child.stdout ?? child, "data"), failed]);
    return (signal = "SIGINT") => {
      child.kill(signal);
      return ended;
    };
  }

  close(): void {
    for (const child of this.children) child.kill("SIGKILL");
  }
}

/** A time after every write acknowledged so far, and before every later one. */
export async function moment(): Promise<number> {
  const timeMs = Date.now() + 2;
  while (Date.now() <= timeMs) await sleep(1);
  return timeMs;
}
