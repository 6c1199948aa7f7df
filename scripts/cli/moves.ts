// Implements `foreshard move|moves|replicas|drain`.

import { type Command, Option } from "commander";
import type { Client, FragmentInfo, MoveInfo, MoveStrategy, NodeInfo } from "../../cluster/client/index.js";
import { acceptsReplicas } from "../../cluster/monitoring/health/checks.js";
import { exitCodes, UsageError } from "./failure.js";
import {
  durationArgument,
  fragmentArgument,
  moveArgument,
  moveCells,
  moveHeads,
  pastCells,
  pastHeads,
  resizeLines,
} from "./move-lines.js";
import { watchMoves } from "./move-watch.js";
import { commandOf } from "./operation-command.js";
import { note, write, writeJson, writeTable } from "./output.js";
import { acting, type CommonOptions, withClient, withCommon, withCommonButDeadline } from "./session.js";

interface MoveOptions extends Omit<CommonOptions, "deadline"> {
  readonly to?: string;
  readonly from?: string;
  readonly strategy?: string;
  readonly role?: boolean;
  readonly deadline?: string;
  /** Former name of `deadline`. */
  readonly within?: string;
  readonly why?: string;
  readonly watch?: boolean;
}

interface WatchOptions extends CommonOptions {
  readonly watch?: boolean;
}

const strategies: readonly MoveStrategy[] = ["log-shipping", "copy-on-write", "leader-only"];

export function addMoveCommands(program: Command): void {
  const move = withCommonButDeadline(
    commandOf(program, "move").argument("[fragment]", "TABLE/NUMBER, such as users/16"),
  )
    .option("--to <node>", "destination node")
    .option("--from <node>", "source node (default: the primary)")
    .option(
      "--strategy <name>",
      `${strategies.join(", ")} (default: log-shipping, or leader-only if the destination has a replica)`,
    )
    .option("--role", "make the destination primary even if --from is a follower")
    .option("--deadline <time>", "target time for completing the copy, such as 30s or 5m")
    .addOption(new Option("--within <time>", "alias for --deadline").conflicts("deadline").hideHelp())
    .option("--why <text>", "reason to record in the move history")
    .option("--watch", "wait until the move finishes")
    .action(acting(start));
  withCommon(commandOf(move, "cancelMove").argument("<move>", "move number", moveArgument)).action(acting(cancel));
  withCommon(commandOf(move, "rollbackMove").argument("<move>", "move number", moveArgument)).action(acting(rollBack));
  withCommon(commandOf(program, "moves"))
    .option("--watch", "refresh until interrupted")
    .option("--history", "show finished moves")
    .action(acting(moves));
  withCommon(commandOf(program, "replicas").argument("<fragment>").argument("<count>")).action(acting(replicas));
  withCommon(commandOf(program, "drain").argument("<node>"))
    .option("--watch", "wait until the node is empty")
    .action(acting(drain));
}

async function start(fragment: string | undefined, options: MoveOptions): Promise<void> {
  const { deadline, ...rest } = options;
  const within = deadline ?? options.within;
  if (fragment === undefined || options.to === undefined)
    throw new UsageError("specify a fragment and a destination, such as: foreshard move users/16 --to n4");
  const strategy = strategies.find((known) => known === options.strategy);
  if (options.strategy !== undefined && strategy === undefined)
    throw new UsageError(`${JSON.stringify(options.strategy)} is not a strategy; use one of ${strategies.join(", ")}`);
  const request = {
    ...fragmentArgument(fragment),
    to: options.to,
    ...(options.from === undefined ? {} : { from: options.from }),
    ...(strategy === undefined ? {} : { strategy }),
    ...(options.role === true ? { role: true } : {}),
    ...(within === undefined ? {} : { withinMs: durationArgument(within) }),
    ...(options.why === undefined ? {} : { why: options.why }),
  };
  await withClient(rest, async (client) => {
    const move = await client.admin.move(request);
    if (options.watch !== true) return printStarted(move, rest);
    await watchOne(client, move, options.json === true);
  });
}

async function printStarted(move: number, options: CommonOptions): Promise<void> {
  await (options.json === true
    ? writeJson({ move })
    : write(`move ${move} started; watch it with: foreshard moves --watch\n`));
}

async function watchOne(client: Client, number: number, json: boolean): Promise<void> {
  const shown = ({ move }: MoveInfo): boolean => move === number;
  const ended = await watchMoves(client, { json, shown, over: (active) => active.length === 0 });
  // The move may have finished before the watch began.
  const past = ended.at(-1) ?? (await client.cluster.moves(true)).find(shown);
  if (!json) await write(`move ${number}: ${past?.outcome ?? "ended"}${past?.end ? `, ${past.end}` : ""}\n`);
  if (past?.outcome !== "done") process.exitCode = 1;
}

async function cancel(move: number, options: CommonOptions): Promise<void> {
  await withClient(options, (client) => client.admin.cancelMove(move));
  await (options.json === true ? writeJson({ cancelled: move }) : write(`move ${move} was cancelled\n`));
}

async function rollBack(move: number, options: CommonOptions): Promise<void> {
  await withClient(options, (client) => client.admin.rollbackMove(move));
  await (options.json === true ? writeJson({ rollingBack: move }) : write(`move ${move} is being rolled back\n`));
}

async function moves({ watch, history, ...options }: WatchOptions & { readonly history?: boolean }): Promise<void> {
  const json = options.json === true;
  await withClient(options, async (client) => {
    if (watch === true) return void (await watchMoves(client, { json, shown: () => true, over: () => false }));
    const found = await client.cluster.moves(history === true);
    if (json) return writeJson({ moves: found });
    if (found.length === 0) return note(history === true ? "nothing has moved yet" : "nothing is moving");
    if (history === true) return writeTable(pastHeads, found.map(pastCells));
    await writeTable(moveHeads, found.map(moveCells));
    for (const line of resizeLines(found)) note(line);
  });
}

async function replicas(fragment: string, text: string, options: CommonOptions): Promise<void> {
  const count = Number(text);
  if (!Number.isSafeInteger(count) || count < 0)
    throw new UsageError(`the number of replicas must be a whole number, not ${JSON.stringify(text)}`);
  const { table, fragment: number } = fragmentArgument(fragment);
  await withClient(options, (client) => client.admin.setReplicas(table, number, count));
  if (options.json === true) return writeJson({ table, fragment: number, replicas: count });
  const wanted = count === 0 ? "the table's default number of replicas" : `${count} replicas`;
  await write(`${fragment} will have ${wanted}; watch them with: foreshard fragments ${table}\n`);
}

async function drain(node: string, { watch = false, ...options }: WatchOptions): Promise<void> {
  const json = options.json === true;
  await withClient(options, async (client) => {
    await client.admin.drain(node);
    const [{ nodes }, fragments] = await Promise.all([client.cluster.nodes(), client.cluster.fragments()]);
    const effect = drainEffect(node, nodes, fragments);
    const warning = drainWarning(node, effect);
    if (!watch && json) return writeJson({ done: "drain", node, ...effect });
    if (!watch) await write(`drain ${node}: accepted; watch it with: foreshard moves --watch\n`);
    if (warning !== "") note(warning);
    if (!watch) return;
    const over = async (active: readonly MoveInfo[]): Promise<boolean> =>
      active.length === 0 && (await replicaCount(client, node)) <= effect.stuck;
    const ended = await watchMoves(client, { json, shown: ({ from }) => from === node, over });
    if (effect.stuck > 0) process.exitCode = exitCodes.fault;
    if (json) return;
    const left = effect.stuck === 0 ? "no replicas" : `${effect.stuck} replicas that no other node can take`;
    await write(`${node} holds ${left}; ${ended.length} moves\n`);
  });
}

async function replicaCount(client: Client, node: string): Promise<number> {
  const { nodes } = await client.cluster.nodes();
  return nodes.find(({ id }) => id === node)?.replicas ?? 0;
}

// Predicts whether the remaining nodes can take a drained node's replicas. Mirrors `src/control/placement/repair.ts`: a replica
// with no destination is dropped, unless fewer than two would remain.

const minCopies = 2;

interface DrainEffect {
  /** Nodes eligible for replicas after the drain. */
  readonly places: number;
  /** Fragments that will be under-replicated, including those affected by other drains. */
  readonly fewer: number;
  /** Fragments whose replica must stay on the node because no other node can take it. */
  readonly stuck: number;
}

export function drainEffect(node: string, nodes: readonly NodeInfo[], fragments: readonly FragmentInfo[]): DrainEffect {
  const places = nodes.filter((other) => other.id !== node && acceptsReplicas(other)).length;
  let [fewer, stuck] = [0, 0];
  for (const { replicas, wanted = replicas.length } of fragments) {
    if (places < Math.min(wanted, minCopies)) stuck += replicas.some((replica) => replica.node === node) ? 1 : 0;
    else if (places < wanted) fewer++;
  }
  return { places, fewer, stuck };
}

/** Returns an empty string if every replica can be placed. */
export function drainWarning(node: string, { places, fewer, stuck }: DrainEffect): string {
  const left = `${places} other ${places === 1 ? "node" : "nodes"} can hold replicas`;
  const remedy = "start another node, or cancel a drain with: foreshard undrain NODE";
  if (stuck > 0)
    return `this drain cannot finish: ${left}, so ${node} keeps its replicas of ${stuck} fragments; ${remedy}`;
  if (fewer > 0) return `${left}: ${fewer} fragments will have ${places} replicas, fewer than configured; ${remedy}`;
  return "";
}
