// Raises the cluster version, in three durable steps. Each is triggered by reading the result of the one before, so the
// upgrade resumes after a crash of any process.
// 1. The first partition's leader writes the decision to the version record. Holds go to the same record, and every
//    write is a compare-and-set, so a raise cannot overtake an acknowledged hold.
// 2. Supervisors see the decision and make older releases fail at startup (`cluster/supervisor/version-guard.ts`).
// 3. Each partition's leader checks that no older process started meanwhile, and appends `clusterVersionRaised`.
// A ledger below `minClusterVersion` goes through these steps for that version first, so that it is served even if
// processes of the previous release keep it from going further.

import type { AdminAnswer } from "../../src/api/protocol/admin.js";
import type { AdminRequest } from "../../src/api/protocol/admin-codec.js";
import { awaitsRaise, baseClusterVersion, minClusterVersion, protocolVersion } from "../../src/base/config/versions.js";
import {
  type Effect,
  type Effects,
  none,
  type ReadOutcome,
  type ReplyTo,
  type Ticket,
  type VersionSurvey,
  type WorldMessage,
} from "../../src/base/kernel/effect.js";
import { type Fault, fail, fault, ok, type Result } from "../../src/base/kernel/fault.js";
import { pack } from "../../src/base/kernel/msgpack.js";
import type { Tickets } from "../../src/base/kernel/tickets.js";
import { streams } from "../../src/base/names/subjects.js";
import type { Tail } from "../../src/control/ledger/tail.js";
import { decodeVersionRecord, type VersionRecord, versionLog } from "../../src/control/ledger/version-record.js";
import type { LeaderConfig } from "./config.js";
import { obstacles, outdatedProcesses, runningProcesses } from "./upgrade/obstacles.js";

type VersionRequest = Extract<AdminRequest, { kind: "clusterVersion" | "holdVersion" | "releaseVersion" }>;

interface Command {
  readonly request: VersionRequest;
  readonly from: ReplyTo;
}

/** A round reads the record, surveys the processes, and writes the record if it changes. */
type Round =
  | { readonly step: "reading"; readonly ticket: Ticket }
  | { readonly step: "surveying"; readonly ticket: Ticket; readonly seq: number }
  | { readonly step: "writing"; readonly ticket: Ticket; readonly record: VersionRecord; readonly command?: Command };

const timer = "upgrade";
const pollIntervalMs = 400;
/**
 * Polling interval while an operator holds the version back or processes cannot be listed. Either can last for days.
 */
const slowPollIntervalMs = 3000;
/**
 * How long no obstacle must be seen before the version is raised. A single listing can miss a process that is replacing
 * its NATS consumer.
 */
const cleanForMs = 750;
const maxCommands = 64;

const interrupted = fault("UNKNOWN_OUTCOME", "the leader could not read or write the cluster version; try again");

export function isVersionRequest(request: AdminRequest): request is VersionRequest {
  return request.kind === "clusterVersion" || request.kind === "holdVersion" || request.kind === "releaseVersion";
}

export class Upgrade {
  /** The last known record, from which it is restored if the lease stream is lost. */
  private record: VersionRecord = { version: baseClusterVersion, held: false, forced: false };
  private round: Round | undefined;
  private commands: Command[] = [];
  private cleanSinceMs: number | undefined;
  private isLeading = false;
  private approvedVersion = 0;
  /**
   * The `holdVersion` option has yet to be stored. A standby stores it too, because the leader may run an older
   * release.
   */
  private mustHold: boolean;

  constructor(
    private readonly config: LeaderConfig,
    private readonly tickets: Tickets,
    private readonly tail: Tail,
  ) {
    this.mustHold = config.holdVersion === true && config.partition === 0;
  }

  /** The version that the leader should now append with `clusterVersionRaised`, if any. */
  get dueVersion(): number | undefined {
    return this.approvedVersion > this.tail.view.clusterVersion ? this.approvedVersion : undefined;
  }

  /** Call at startup and whenever this member starts or stops leading. */
  restart(isLeading: boolean): Effects {
    this.isLeading = isLeading;
    this.approvedVersion = 0;
    this.cleanSinceMs = undefined;
    this.round = undefined;
    return [...this.rejectAll(interrupted), ...this.beginRound()];
  }

  accept(request: VersionRequest, from: ReplyTo): Effects {
    if (this.commands.length >= maxCommands)
      return [reply(from, { fault: fault("OVERLOADED", "too many requests are waiting; try again later") })];
    this.commands.push({ request, from });
    return this.round === undefined ? this.beginRound() : none;
  }

  /** Returns undefined for messages that belong to another component. */
  on(message: WorldMessage, nowMs: number): Effects | undefined {
    const { round } = this;
    if (message.kind === "woke" && message.name === timer) return round ? this.failRound() : this.beginRound();
    if (round === undefined || !("ticket" in message) || message.ticket !== round.ticket) return undefined;
    if (message.kind === "logRead") return this.onRead(message.outcome);
    if (message.kind === "versionsSurveyed" && round.step === "surveying")
      return [...this.answerStatus(message.survey), ...this.onSurveyed(message.survey, round.seq, nowMs)];
    if (message.kind !== "appended" || round.step !== "writing") return undefined;
    if (message.outcome.kind !== "stored") return this.failRound();
    this.record = round.record;
    this.mustHold = false;
    const done = { done: true, viewSeq: this.tail.view.seq } as const;
    return [...(round.command ? this.answer(round.command, done) : none), ...this.endRound()];
  }

  /** The version of the next raise. */
  private get target(): number {
    return awaitsRaise(this.tail.view) && this.record.version < protocolVersion ? minClusterVersion : protocolVersion;
  }

  /** A hold does not stop a raise that was decided before it. */
  private get isHeld(): boolean {
    return this.record.held && this.record.version < this.target;
  }

  private get hasWork(): boolean {
    const isComplete = Math.min(this.record.version, this.tail.view.clusterVersion) >= protocolVersion;
    return this.mustHold || this.commands.length > 0 || (this.isLeading && !isComplete);
  }

  private beginRound(): Effects {
    if (!this.hasWork) return none;
    const { askTimeoutMs, appendTimeoutMs } = this.config.timing;
    const ticket = this.tickets.next();
    this.round = { step: "reading", ticket };
    return [
      { kind: "readLog", log: versionLog, at: "last", seq: 0, ticket },
      { kind: "wake", name: timer, afterMs: 4 * askTimeoutMs + appendTimeoutMs },
    ];
  }

  private endRound(afterMs = pollIntervalMs): Effects {
    this.round = undefined;
    if (this.commands.length > 0) return this.beginRound();
    return [this.hasWork ? { kind: "wake", name: timer, afterMs } : { kind: "unwake", name: timer }];
  }

  private failRound(): Effects {
    this.cleanSinceMs = undefined;
    return [...this.rejectAll(interrupted), ...this.endRound()];
  }

  private onRead(outcome: ReadOutcome): Effects {
    if (outcome.kind === "gone" || outcome.kind === "unknown") return this.failRound();
    const seq = outcome.kind === "record" ? outcome.record.seq : 0;
    if (outcome.kind === "record") {
      const decoded = decodeVersionRecord(outcome.record.bytes);
      // An undecodable record may have been an operator's request to hold the cluster version.
      this.record = decoded.ok ? decoded.value : { version: baseClusterVersion, held: true, forced: false };
    }
    const { record } = this;
    const { clusterVersion } = this.tail.view;
    if (clusterVersion > record.version) {
      const held = (record.held || this.mustHold) && clusterVersion < protocolVersion;
      return this.write({ version: clusterVersion, held, forced: false }, seq);
    }
    if (record.version >= protocolVersion) this.mustHold = false;
    if (this.mustHold) return this.write({ ...record, held: true }, seq);
    if (seq === 0 && (record.held || record.version > baseClusterVersion)) return this.write(record, seq);
    if (this.isHeld) this.cleanSinceMs = undefined;
    if (!this.hasWork || (this.isHeld && this.commands.length === 0)) return this.endRound(slowPollIntervalMs);
    const ticket = this.tickets.next();
    this.round = { step: "surveying", ticket, seq };
    return [{ kind: "surveyVersions", stream: streams.ledger(this.config.partition), ticket }];
  }

  private onSurveyed(survey: VersionSurvey, seq: number, nowMs: number): Effects {
    const { record, target } = this;
    const isClean = !this.isHeld && obstacles(this.tail.view, survey, record, target).length === 0;
    const isDecided = record.version >= target;
    this.cleanSinceMs = isClean && !isDecided ? (this.cleanSinceMs ?? nowMs) : undefined;
    this.approvedVersion = isClean && isDecided && survey.requiredVersion >= target ? target : 0;
    const [command] = this.commands;
    if (command !== undefined) {
      const next = this.recordAfter(command.request, survey);
      if (next.ok) return this.write(next.value, seq, command);
      return [...this.answer(command, { fault: next.fault }), ...this.endRound()];
    }
    if (!isDecided && this.config.partition === 0 && nowMs - (this.cleanSinceMs ?? nowMs) >= cleanForMs)
      return this.write({ version: target, held: false, forced: false }, seq);
    return this.endRound(survey.readers === undefined ? slowPollIntervalMs : pollIntervalMs);
  }

  private recordAfter(request: VersionRequest, survey: VersionSurvey): Result<VersionRecord> {
    const { record } = this;
    if (request.kind !== "releaseVersion") {
      if (record.version < protocolVersion) return ok({ ...record, held: true });
      const remedy = "to hold back the next upgrade, start the next release with --hold-version";
      return fail("NOT_POSSIBLE", `the cluster version has already been raised to ${record.version}; ${remedy}`);
    }
    if (request.force !== true) return ok({ ...record, held: false });
    const [outdated] = outdatedProcesses(this.tail.view, survey, protocolVersion);
    if (outdated !== undefined) return fail("NOT_POSSIBLE", `the cluster version cannot be raised: ${outdated}`);
    return ok({ version: Math.max(record.version, protocolVersion), held: false, forced: true });
  }

  private write(record: VersionRecord, expectedSeq: number, command?: Command): Effects {
    const ticket = this.tickets.next();
    this.round = { step: "writing", ticket, record, ...(command && { command }) };
    return [{ kind: "append", log: versionLog, bytes: pack(record), expectedSeq, ticket }];
  }

  private answerStatus(survey: VersionSurvey): Effects {
    const { view } = this.tail;
    const version = {
      version: view.clusterVersion,
      latest: protocolVersion,
      held: this.record.held,
      waitingFor: obstacles(view, survey, this.record, this.target),
      processes: runningProcesses(view, survey),
    };
    return this.commands
      .filter(({ request }) => request.kind === "clusterVersion")
      .flatMap((command) => this.answer(command, { done: true, viewSeq: view.seq, version }));
  }

  private answer(command: Command, body: AdminAnswer): Effects {
    this.commands = this.commands.filter((other) => other !== command);
    return [reply(command.from, body)];
  }

  private rejectAll(why: Fault): Effects {
    return this.commands.splice(0).map(({ from }) => reply(from, { fault: why }));
  }
}

function reply(to: ReplyTo, body: AdminAnswer): Effect {
  return { kind: "reply", to, body };
}
