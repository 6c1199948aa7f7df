// Implements `foreshard plan|policy|explain|advise`, which inspect and configure the planner.

import type { Command } from "commander";
import type { HealthReport, MoveInfo, PlanInfo } from "../../cluster/client/index.js";
import { planSummary } from "../../cluster/monitoring/messages/health.js";
import { adviceSentences, eventSentences, plannedSteps, timeOfDay } from "../../cluster/monitoring/messages/plan.js";
import { isName } from "../../src/base/names/subjects.js";
import { formatDuration } from "../../src/base/text/duration.js";
import { formatMoment } from "../../src/base/text/moment.js";
import { isTroubled } from "../../src/control/health/verdict.js";
import { storageSentences } from "../../src/control/storage/texts.js";
import { UsageError } from "./failure.js";
import { fetchHealth, writeVerdict } from "./health.js";
import { moveArgument } from "./move-lines.js";
import { commandOf } from "./operation-command.js";
import { note, write, writeJson, writeTable } from "./output.js";
import { policyChange, policyLines } from "./policy-fields.js";
import { acting, type CommonOptions, withClient, withCommon } from "./session.js";
import { visible } from "./terminal.js";

/** SQL users expect `explain` to take a table. */
function explainedMove(text: string): number {
  if (!isName(text)) return moveArgument(text);
  throw new UsageError(
    `explain takes the number of a move, from: foreshard moves --history; for the plan of a query, run: foreshard scan ${text} --where CONDITION --explain`,
  );
}

export function addPlanCommands(program: Command): void {
  withCommon(commandOf(program, "plan")).action(acting(plan));
  withCommon(
    program.command("explain").argument("<move>", "a move's number, from: foreshard moves --history", explainedMove),
  )
    .description("show why a move was made and whether it helped")
    .action(acting(explain));
  withCommon(program.command("advise"))
    .description("show whether more nodes are needed, now and over the forecast horizon")
    .action(acting(advise));
  const policy = withCommon(program.command("policy"))
    .description("show or change the planner policy: policy set reactive | set risk=0.1 budget.concurrentMoves=8")
    .action(acting(showPolicy));
  withCommon(policy.command("show")).description("show the full policy").action(acting(showPolicy));
  withCommon(
    commandOf(policy, "setPolicy").argument(
      "<change...>",
      "a mode (static, reactive, shadow, predictive, or auto to choose by backtest) or field=value",
    ),
  ).action(acting(setPolicy));
}

async function plansFor(options: CommonOptions): Promise<readonly PlanInfo[]> {
  return withClient(options, (client) => client.cluster.plan());
}

async function plansAndHealth(options: CommonOptions): Promise<[readonly PlanInfo[], HealthReport]> {
  return withClient(options, ({ cluster }) => Promise.all([cluster.plan(), fetchHealth(cluster)]));
}

async function showPolicy(options: CommonOptions): Promise<void> {
  const [first] = await plansFor(options);
  if (first === undefined) return note("no leader is available; try again");
  if (options.json === true) return writeJson({ policy: first.policy, by: first.policyBy ?? null });
  await writeTable(["FIELD", "VALUE"], policyLines(first.policy));
  if (first.policyBy !== undefined)
    await write(`set by ${first.policyBy} at ${new Date(first.policySinceMs ?? 0).toISOString()}\n`);
  if (first.choice !== undefined) await write(`${choiceLine(first)}\n`);
}

function choiceLine(one: PlanInfo): string {
  return one.choice?.isFree === true
    ? `in effect: ${modeOf(one)}; chosen automatically until a mode or a risk is set`
    : "mode and risk are fixed; to choose them automatically, run: foreshard policy set auto";
}

async function setPolicy(changes: readonly string[], options: CommonOptions): Promise<void> {
  const policy = policyChange(changes);
  await withClient(options, (client) => client.admin.setPolicy(policy));
  if (options.json === true) return writeJson({ changed: policy });
  await write(`changed: ${JSON.stringify(policy)}; see it with: foreshard policy\n`);
}

async function plan(options: CommonOptions): Promise<void> {
  const [plans, health] = await plansAndHealth(options);
  if (options.json === true) return writeJson({ plans });
  for (const one of plans) await printPlan(one, health, plans.length > 1);
}

/** The effective mode, and the configured one if it differs. */
function modeOf({ policy, choice }: PlanInfo): string {
  if (choice === undefined || (choice.mode === policy.mode && choice.risk === policy.risk)) return policy.mode;
  const effective = choice.mode === policy.mode ? `${choice.mode} with a risk of ${choice.risk}` : choice.mode;
  return `${effective} (chosen by the cluster; ${policy.mode} was set)`;
}

const maxRejectedShown = 5;
/** A plan lists no more untrusted series than this. */
const maxDoubted = 20;

async function printPlan(one: PlanInfo, health: HealthReport, named: boolean): Promise<void> {
  if (named) await write(`control partition ${one.partition}\n`);
  for (const sentence of planSummary(one, health.verdict)) await write(`${visible(sentence)}\n`);
  const { atMs: plannedMs = 0, underWay = [], rejected = [], doubted = [], series = 0 } = one;
  const steps = plannedSteps(one);
  if (steps.length > 0) await write("\nNext:\n");
  for (const [at, { atMs, what, why, verdict }] of steps.entries()) {
    const when = atMs <= plannedMs ? "now" : `${formatMoment(atMs, plannedMs)}, in ${formatDuration(atMs - plannedMs)}`;
    await write(`  ${when}: ${what}${verdict === "" ? "" : ` (${verdict})`}\n`);
    if (why !== steps[at + 1]?.why) await write(`    why: ${visible(why)}\n`);
  }
  if (underWay.length > 0) await write("\nIn progress:\n");
  for (const { move, fragment, from, to, why } of underWay)
    await write(`  move ${move}: fragment ${fragment} from ${from} to ${to}\n    why: ${visible(why)}\n`);
  if (rejected.length > 0) await write("\nRejected:\n");
  for (const { what, table, fragment, from, to, why } of rejected.slice(0, maxRejectedShown))
    await write(`  ${what} of ${table}/${fragment}${to === "" ? "" : ` from ${from} to ${to}`}: ${why}\n`);
  if (rejected.length > maxRejectedShown) await write(`  … and ${rejected.length - maxRejectedShown} more: --json\n`);
  if (doubted.length > 0) await write(`\n${unreliableForecasts(doubted, series)}\n`);
  await write(`\nPolicy: ${modeOf(one)}.\n`);
}

/** Summarises how many forecasts are not trusted, and why. */
export function unreliableForecasts(doubted: NonNullable<PlanInfo["doubted"]>, series: number): string {
  const mature = doubted.filter(({ isLearning }) => !isLearning);
  const learning = doubted.length - mature.length;
  const others = [...new Set(mature.map(({ why }) => why))].slice(0, 2);
  const reasons = [...(learning > 0 ? [`${learning} are still learning`] : []), ...others];
  const count = doubted.length >= maxDoubted && doubted.length < series ? `At least ${doubted.length}` : doubted.length;
  return `${count} of ${series} forecasts are unreliable, so their current and announced load is used instead: ${reasons.join("; ")}.`;
}

function clock(atMs: number): string {
  return `${new Date(atMs).toISOString().slice(11, 19)}Z`;
}

async function explain(number: number, options: CommonOptions): Promise<void> {
  const found = await withClient(options, async (client) => {
    const matches = ({ move }: MoveInfo): boolean => move === number;
    return (await client.cluster.moves(false)).find(matches) ?? (await client.cluster.moves(true)).find(matches);
  });
  if (found === undefined)
    throw new UsageError(`there is no move ${number} in the history; list moves with: foreshard moves --history`);
  if (options.json === true) return writeJson({ move: found });
  const { table, fragment, from, to, strategy, cause, by, why, startedMs, deadlineMs, outcome, endedMs, end, verdict } =
    found;
  await write(
    `move ${number}: ${table}/${fragment} from ${from} to ${to} by ${strategy}, ${by === "" ? cause : `${by} (${cause})`}\n`,
  );
  await write(`why: ${why === "" ? "no reason given" : why}\n`);
  const due = deadlineMs === 0 ? "no deadline" : `deadline ${clock(deadlineMs)}`;
  await write(`started ${clock(startedMs)}, ${due}\n`);
  for (const { phase, atMs, note: detail } of found.phases)
    await write(`  ${clock(atMs)} ${phase}${detail === "" ? "" : `: ${detail}`}\n`);
  if (outcome === undefined) return write(`waiting for: ${found.waitsFor === "" ? "its next step" : found.waitsFor}\n`);
  await write(`${outcome} ${clock(endedMs ?? 0)}${end === undefined || end === "" ? "" : `: ${end}`}\n`);
  if (cause === "plan")
    await write(
      `afterwards: ${verdict ?? "not evaluated; this needs load samples for two forecast steps after the deadline"}\n`,
    );
}

async function advise(options: CommonOptions): Promise<void> {
  const [plans, health] = await plansAndHealth(options);
  const advice = plans.flatMap((one) => one.advice ?? []);
  const [scaling] = plans.flatMap((one) => one.scaling ?? []);
  const [sizing] = plans.flatMap((one) => one.sizing ?? []);
  const { storage } = health;
  if (options.json === true)
    return writeJson({
      advice,
      events: plans.flatMap((one) => one.events ?? []),
      ...(scaling && { scaling }),
      ...(sizing && { sizing }),
      ...(storage && { storage }),
      health,
    });
  await writeVerdict(health);
  for (const { scaling: own } of plans) if (own?.text !== undefined) await write(`${own.text}\n`);
  for (const sentence of [...storageSentences(storage), ...(sizing?.summary ?? [])]) await write(`${sentence}\n`);
  const resizes = (sizing?.schedule ?? []).map(({ atMs, nodes, why }) => [timeOfDay(atMs), nodes, why]);
  if (resizes.length > 0) await writeTable(["FROM", "NODES", "REASON"], resizes);
  // Give no advice under overload: the forecast may predate the overload, and nodes may not be the bottleneck.
  const isWithheld = isTroubled(health.verdict);
  for (const one of plans) {
    const sentences = isWithheld ? eventSentences(one.events ?? []) : adviceSentences(one);
    if (plans.length > 1 && sentences.length > 0) await write(`control partition ${one.partition}\n`);
    for (const sentence of sentences) await write(`${visible(sentence)}\n`);
  }
  const silent = plans.find(({ silence }) => silence !== undefined);
  if (advice.length === 0 && !isWithheld)
    note(`no advice: ${silent?.silence ?? "no node has reported its capacity"}; try again later`);
}
