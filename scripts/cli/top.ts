// Implements `foreshard top`, which redraws every two seconds until q or Ctrl-C. Without a terminal it prints once.

import type { Command } from "commander";
import type { Client } from "../../cluster/client/index.js";
import { fetchHealth } from "./health.js";
import { write, writeJson } from "./output.js";
import { acting, type CommonOptions, positive, withClient, withCommon } from "./session.js";
import { hasColour, visible, windowOf } from "./terminal.js";
import { screenOf, type TopSnapshot } from "./top-screen.js";

interface TopOptions extends CommonOptions {
  readonly every?: number;
  readonly once?: boolean;
}

const defaultIntervalMs = 2_000;
const screen = {
  enter: "\u001b[?1049h\u001b[?25l",
  leave: "\u001b[?25h\u001b[?1049l",
  home: "\u001b[H\u001b[J",
} as const;

export function addTopCommand(program: Command): void {
  withCommon(program.command("top"))
    .description(
      "show a live view of nodes, NATS servers, load, hottest fragments and keys, and moves; press q to quit",
    )
    .option("--every <ms>", "refresh interval (default: 2000)", positive("--every"))
    .option("--once", "print once and exit (the default when output is not a terminal)")
    .action(acting(top));
}

async function top(options: TopOptions): Promise<void> {
  await withClient(options, async (client) => {
    if (options.json === true) return writeJson(await figuresOf(client));
    if (options.once === true || process.stdout.isTTY !== true) return printOnce(client);
    await live(client, options.every ?? defaultIntervalMs);
  });
}

async function printOnce(client: Client): Promise<void> {
  const columns = process.stdout.isTTY === true ? windowOf(process.stdout).columns : 160;
  const lines = screenOf(await figuresOf(client), { columns, rows: 60, colour: hasColour() });
  await write(`${lines.join("\n")}\n`);
}

/** Redraws until the user quits, and always restores the terminal state. */
async function live(client: Client, intervalMs: number): Promise<void> {
  let wake: () => void = () => undefined;
  let stopped = false;
  const end = (): void => {
    stopped = true;
    wake();
  };
  const key = (bytes: Buffer): void => {
    if (["q", "Q", "\u0003", "\u001b"].includes(bytes.toString())) end();
  };
  process.once("SIGINT", end);
  process.once("SIGTERM", end);
  const { stdin } = process;
  if (stdin.isTTY) stdin.setRawMode(true);
  stdin.on("data", key);
  const redraw = (): void => wake();
  process.stdout.on("resize", redraw);
  await write(screen.enter);
  try {
    while (!stopped) {
      await draw(client);
      if (stopped) break;
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, intervalMs);
        wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
  } finally {
    await write(screen.leave);
    process.stdout.off("resize", redraw);
    stdin.off("data", key);
    if (stdin.isTTY) stdin.setRawMode(false);
    stdin.unref();
  }
}

/** Displays a failed request as an error line instead of exiting. */
async function draw(client: Client): Promise<void> {
  const { columns, rows } = windowOf(process.stdout);
  const canvas = { columns, rows: Math.max(1, rows - 1), colour: hasColour() };
  const lines = await figuresOf(client).then(
    (figures) => screenOf(figures, canvas),
    (error: unknown) => [
      visible(`no answer: ${error instanceof Error ? error.message : String(error)}`).slice(0, columns),
    ],
  );
  await write(`${screen.home}${lines.join("\r\n")}`);
}

async function figuresOf({ cluster }: Client): Promise<TopSnapshot> {
  const [{ nodes, partitions }, hot, moves, health, nats] = await Promise.all([
    cluster.nodes(),
    // Only this request needs replies from the nodes, which may be overloaded.
    cluster.hot().catch(() => undefined),
    cluster.moves(),
    fetchHealth(cluster),
    cluster.natsLoad().catch(() => undefined),
  ]);
  const unanswered = { fragments: [], silent: nodes.map(({ id }) => id) };
  return { atMs: Date.now(), nodes, partitions, hot: hot ?? unanswered, moves, health, nats };
}
