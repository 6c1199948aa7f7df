// The primary's part in a bulk load. It attaches its files, has its live peers do the same, and then logs `load`.
// - Once it has attached its files, its next record is `load` or a checkpoint. A successor's first record is neither.
// - The log does not hold the rows, so `load` waits until they are durable on a majority, and on every live replica.

import type { PeerAnswer } from "../../../src/api/protocol/peer.js";
import type { Context } from "../../../src/base/kernel/context.js";
import {
  type AskOutcome,
  type Effect,
  type Effects,
  none,
  type ReplyTo,
  type Ticket,
} from "../../../src/base/kernel/effect.js";
import { type Fault, fault } from "../../../src/base/kernel/fault.js";
import { subjects } from "../../../src/base/names/subjects.js";
import { isCompleteReplica } from "../../../src/data/fragment/replica.js";
import { toBase64 } from "../../../src/data/query/base64.js";
import { noLease } from "../core/answer.js";
import { wake } from "../core/messages.js";
import { indexesOf, readPeerAnswer } from "../core/shard.js";
import { hasChangeFeed } from "../feed/index.js";
import { hasNoSuccessor, inFlight, submitCheckpoint, submitMark } from "../log/index.js";
import { shardTuning } from "../tuning.js";
import { beginAttach, rulesOf, stageOf } from "./attach.js";
import { $bulk, type AttachRequest, type LoadRequest, type LoadRun, type WithBulk } from "./state.js";

const { pollMs, timeoutMs } = shardTuning.bulkLoads;

export function reply(to: ReplyTo, body: PeerAnswer): Effect {
  return { kind: "reply", to, body };
}

/** Why the rows must take the ordinary write path. */
export function obstacleToLoad(state: WithBulk): string | undefined {
  const { replica, assignment, wiring } = state;
  if (replica.rows !== 0) return "it has rows";
  if (wiring.store.takesFiles?.() !== true) return "its nodes do not use RocksDB yet";
  if (indexesOf(state)?.defs.some(({ unique }) => unique !== undefined)) return "it has a unique index";
  if (hasChangeFeed(state)) return "its changes are being watched";
  return 2 * (assignment.livePeers.length + 1) > assignment.peers.length + 1
    ? undefined
    : "half of its replicas are down";
}

/** After `CONFLICT`, the client describes the fragment again and builds new files. */
function faultOf(state: WithBulk, { to, rules, lsn }: LoadRequest): Fault | undefined {
  const { replica, assignment } = state;
  const obstacle = obstacleToLoad(state) ?? (rules === rulesOf(state) ? undefined : "it was altered");
  if (obstacle !== undefined) return fault("NOT_POSSIBLE", obstacle);
  const isSameRange = to === (replica.range.to === undefined ? null : toBase64(replica.range.to));
  // A version must be above those that the rows have had, and below those that they will have.
  if (!isSameRange || lsn <= replica.changedLsn || lsn > replica.lsn + 1)
    return fault("CONFLICT", "the fragment has changed");
  const isReshaped = assignment.seal === true || (assignment.split ?? assignment.absorb) !== undefined;
  return isReshaped || !isCompleteReplica(replica)
    ? fault("UNAVAILABLE", "the fragment is busy; try again")
    : undefined;
}

export function onLoadRequest(state: WithBulk, request: LoadRequest, from: ReplyTo): Effects {
  const { [$bulk]: bulk, assignment, stepAtMs } = state;
  if (bulk.loadedName === request.name) return [reply(from, { done: true })];
  if (bulk.run?.request.name === request.name) {
    bulk.run.from = from;
    return none;
  }
  const why = hasNoSuccessor(state) && bulk.run === undefined ? faultOf(state, request) : noLease();
  if (why !== undefined) return [reply(from, { fault: why })];
  const waiting = new Map(assignment.livePeers.map((peer) => [peer, 0]));
  bulk.run = { request, from, waiting, untilMs: stepAtMs + timeoutMs };
  return continueLoad(state);
}

function attachRequestOf({ replica: { fragment, lsn, hash } }: WithBulk, { request }: LoadRun): AttachRequest {
  return {
    kind: "attachUpload",
    fragment,
    lsn,
    hash,
    name: request.name,
    rules: request.rules,
    mayExpire: request.mayExpire,
  };
}

/** Takes the next step that is possible, and polls for the others. */
export function continueLoad(state: WithBulk): Effects {
  const { run } = state[$bulk];
  if (run === undefined || inFlight(state)?.record.kind === "load") return none;
  const request = attachRequestOf(state, run);
  if (stageOf(state, request) === "missing") return failLoad(state, missingFiles(state));
  if (state.stepAtMs > run.untilMs)
    return failLoad(state, fault("CONFLICT", "a replica did not take its files in time"));
  if (state.replica.isLoading) return [...askPeers(state, run, request), pumpSoon(state), wake("load", pollMs)];
  const why = faultOf(state, run.request);
  return why === undefined ? [...beginAttach(state, request), wake("load", pollMs)] : failLoad(state, why);
}

export function missingFiles({ config }: WithBulk): Fault {
  return fault("CONFLICT", `${config.node} does not have the files`);
}

function askPeers({ tickets, config }: WithBulk, { waiting }: LoadRun, body: AttachRequest): Effects {
  return [...waiting].flatMap(([peer, outstanding]): Effects => {
    if (outstanding !== 0) return none;
    const ticket = tickets.asks.issue("load");
    waiting.set(peer, ticket);
    return [{ kind: "ask", subject: subjects.peer(peer), body, timeoutMs: config.timing.askTimeoutMs, ticket }];
  });
}

export function onPeerAttached(state: WithBulk, ticket: Ticket, outcome: AskOutcome): Effects {
  const { waiting } = state[$bulk].run ?? {};
  const [peer] = [...(waiting ?? [])].find(([, asked]) => asked === ticket) ?? [];
  if (waiting === undefined || peer === undefined) return none;
  waiting.set(peer, 0);
  const answer = outcome.kind === "answer" ? readPeerAnswer(state, outcome.body) : undefined;
  if (answer?.ok !== true) return none;
  if ("fault" in answer.value) return failLoad(state, fault("CONFLICT", answer.value.fault.message));
  if ("done" in answer.value && answer.value.done) waiting.delete(peer);
  return waiting.size === 0 ? [pumpSoon(state)] : none;
}

function pumpSoon({ config }: WithBulk): Effect {
  return { kind: "tell", to: config.self, message: { kind: "pump" } };
}

export function failLoad(state: WithBulk, why: Fault): Effects {
  const { run } = state[$bulk];
  state[$bulk].run = undefined;
  return run === undefined ? none : [reply(run.from, { fault: why }), pumpSoon(state)];
}

/** Appends the record that ends a load, if it is decided. Undefined if no load holds the other records back. */
export function submitLoad(state: WithBulk, epoch: number, context: Context): Effects | undefined {
  const { [$bulk]: bulk, replica } = state;
  const { run } = bulk;
  if (!replica.isLoading) return undefined;
  if (run === undefined || run.request.rules !== rulesOf(state)) return submitCheckpoint(state, epoch, context);
  if (run.waiting.size > 0 || stageOf(state, attachRequestOf(state, run)) !== "durable") return none;
  const { rows: rowsDelta, bytes: bytesDelta } = run.request;
  return submitMark(state, "load", epoch, replica.seq, context, { rowsDelta, bytesDelta });
}
