// Starts and stops nodes through an operator's command or HTTP endpoint.
// The payload is {nodes, scaled, release, why}: the desired node count, that count without the permanent nodes, the
// nodes that may be stopped, and the reason. A command gets it as JSON on stdin, and in FORESHARD_NODES,
// FORESHARD_SCALED and FORESHARD_RELEASE; an endpoint gets it as the body of a POST.
// - The call is made on each change, and repeated until the new nodes are up and the released ones are gone.
// - Each attempt has a timeout, after which the command's process group is killed.

import { spawn } from "node:child_process";
import { withoutStores } from "../platform/child-stdio.js";
import type { Figures, Scaler } from "./scaler.js";

export interface CommandPorts {
  notice(text: string): void;
  note(op: string, node: string, why: string): void;
  nowMs(): number;
}

export interface CommandLimits {
  readonly tryMs: number;
  readonly againMs: number;
}

const defaultLimits: CommandLimits = { tryMs: 60_000, againMs: 30_000 };
const maxStderrLength = 300;

export function scaleByCommand(command: string, ports: CommandPorts, limits: CommandLimits = defaultLimits): Scaler {
  let lastRequest = "";
  let askedMs = Number.NEGATIVE_INFINITY;
  let lastNotice = "";

  return {
    async follow(figures, end) {
      const { running: nodes, scaled, release, missing, why } = figures;
      const now = `${nodes} ${release.join(" ")}`;
      const isDone = missing === 0 && release.length === 0;
      if (now === lastRequest && (isDone || ports.nowMs() - askedMs < limits.againMs)) return;
      const isFirst = lastRequest === "";
      lastRequest = now;
      askedMs = ports.nowMs();
      if (isFirst && isDone) return;
      const body = JSON.stringify({ nodes, scaled, release, why });
      const failure = /^https?:\/\//.test(command)
        ? await post(command, body, limits.tryMs, end)
        : await run(command, figures, body, limits.tryMs, end);
      ports.note("scale", "", `${nodes} nodes${failure === "" ? "" : `: ${failure}`}`);
      const news =
        failure === "" ? `requested a node count of ${nodes}: ${why}` : `the scale command ${failure}; retrying`;
      if (news !== lastNotice) ports.notice(news);
      lastNotice = news;
    },
  };
}

/** Returns an error description, or an empty string on success. */
async function post(url: string, body: string, timeoutMs: number, end: AbortSignal): Promise<string> {
  try {
    const answer = await fetch(url, {
      method: "POST",
      headers: { "Content-Type": "application/json" },
      body,
      redirect: "error",
      signal: AbortSignal.any([end, AbortSignal.timeout(timeoutMs)]),
    });
    await answer.body?.cancel();
    return answer.ok ? "" : `answered with status ${answer.status}`;
  } catch (error) {
    if (error instanceof Error && error.name === "TimeoutError") return `did not answer within ${timeoutMs / 1000} s`;
    return `could not be reached (${causeOf(error)})`;
  }
}

function causeOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? error.cause.message : error.message;
}

function run(
  command: string,
  { running, scaled, release }: Figures,
  body: string,
  timeoutMs: number,
  end: AbortSignal,
): Promise<string> {
  return new Promise((resolve) => {
    const env = {
      ...process.env,
      FORESHARD_NODES: String(running),
      FORESHARD_SCALED: String(scaled),
      FORESHARD_RELEASE: release.join(" "),
    };
    const child = withoutStores(["pipe", "ignore", "pipe"], (stdio) =>
      spawn(command, { shell: true, detached: true, stdio, env }),
    );
    let words = "";
    let timedOut = false;
    const giveUp = (): void => {
      timedOut = true;
      killProcessGroup(child.pid);
    };
    const limit = setTimeout(giveUp, timeoutMs);
    end.addEventListener("abort", giveUp);
    child.stderr?.setEncoding("utf8").on("data", (part: string) => {
      words = (words + part).slice(-maxStderrLength);
    });
    child.stdin?.on("error", () => undefined).end(`${body}\n`);
    child.once("error", (error) => finish(`could not be run (${error.message})`));
    child.once("exit", (code, signal) => {
      if (timedOut) return finish(`did not finish within ${timeoutMs / 1000} s`);
      const last = words.trim().split("\n").at(-1) ?? "";
      finish(code === 0 ? "" : `failed with ${signal ?? `exit code ${code}`}${last === "" ? "" : `: ${last}`}`);
    });
    function finish(failure: string): void {
      clearTimeout(limit);
      end.removeEventListener("abort", giveUp);
      // Background processes of the command may keep the pipe open.
      child.stderr?.destroy();
      resolve(failure);
    }
  });
}

function killProcessGroup(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(-pid, "SIGKILL");
  } catch {
    // The process group has just exited.
  }
}
