// One machine's part in a rolling restart: it keeps the progress that the coordinator announces, and restarts its own
// processes on request.
// - A machine follows one running restart at a time, and carries out steps only for that one.
// - A repeated request for a step reports on the first, because replies are lost while a NATS server restarts.
// - A restart whose coordinator stays silent counts as failed.

import * as z from "zod";
import type { Result } from "../../../src/base/kernel/fault.js";
import type { RestartState } from "../../client/cluster-types.js";
import { machineText } from "../../monitoring/health/machine-status.js";
import type { Peers } from "../peers/peers.js";
import { supervisorTuning } from "../tuning.js";

const progressSchema = z.object({
  id: z.string(),
  /** The name of the machine that coordinates the restart. */
  coordinator: z.string(),
  running: z.boolean(),
  done: z.array(z.string()),
  left: z.array(z.string()),
  now: z.string().nullable(),
  failed: z.string().nullable(),
  waitsFor: z.string().nullable(),
});
export type Progress = z.output<typeof progressSchema>;

const stepSchema = z.object({ kind: z.enum(["host", "server"]), name: z.string() });
export type Step = z.output<typeof stepSchema>;

export const restartTopic = "restart";
const requestSchema = z.object({ progress: progressSchema, step: stepSchema.optional() });

/** `accepted`: the machine follows the restart, and the step, if any, is still running. */
export const replySchema = z.object({ state: z.enum(["refused", "accepted", "done", "failed"]), why: z.string() });
export type Reply = z.output<typeof replySchema>;

export interface ParticipantPorts {
  readonly peers: Peers;
  run(step: Step): Promise<Result<void>>;
  /** A monotonic clock. */
  nowMs(): number;
}

const idle: RestartState = { running: false, done: [], left: [], now: null, failed: null, waitsFor: null };

export class Participant {
  private followed: { readonly progress: Progress; readonly heardAtMs: number } | undefined;
  private readonly steps = new Map<string, Reply>();

  constructor(private readonly ports: ParticipantPorts) {
    ports.peers.on(restartTopic, (body) => {
      const request = requestSchema.safeParse(body).data;
      return request && this.receive(request.progress, request.step);
    });
  }

  get hasHeard(): boolean {
    return this.followed !== undefined;
  }

  /** The current or most recent restart. */
  state(): RestartState {
    if (this.followed === undefined) return idle;
    const { id: _, coordinator, ...state } = this.followed.progress;
    if (!state.running || this.ports.nowMs() - this.followed.heardAtMs < supervisorTuning.restartSilenceMs)
      return state;
    const failed = `${machineText(coordinator)}, which ran the restart, no longer answers`;
    return { ...state, running: false, now: null, waitsFor: null, failed };
  }

  receive(progress: Progress, step?: Step): Reply {
    if (progress.id !== this.followed?.progress.id) {
      // The end of an earlier restart is announced for a while, and must not replace a later one.
      if (this.state().running || (this.hasHeard && !progress.running))
        return { state: "refused", why: "another rolling restart is in progress" };
      this.steps.clear();
    }
    this.followed = { progress, heardAtMs: this.ports.nowMs() };
    return step === undefined ? { state: "accepted", why: "" } : this.carryOut(progress.id, step);
  }

  private carryOut(id: string, step: Step): Reply {
    const key = `${id} ${step.kind} ${step.name}`;
    const known = this.steps.get(key);
    if (known !== undefined) return known;
    const begun: Reply = { state: "accepted", why: "" };
    this.steps.set(key, begun);
    const failed = (why: string): Reply => ({ state: "failed", why });
    void this.ports
      .run(step)
      .then((outcome): Reply => (outcome.ok ? { state: "done", why: "" } : failed(outcome.fault.message)))
      .catch((error: unknown) => failed(error instanceof Error ? error.message : String(error)))
      .then((reply) => this.steps.set(key, reply));
    return begun;
  }
}
