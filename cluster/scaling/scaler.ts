// Passes the leader's desired node count to a scaler: the local supervisor or an operator's command. External
// autoscalers read the same values from the page.
// - Calls do not overlap, and the latest count wins.
// - Nothing changes while the leader does not reply.

import * as z from "zod";
import type { Log } from "../platform/log.js";
import { askCluster } from "../runtime/ask-cluster.js";
import type { Inbox } from "../runtime/inbox.js";

const names = z.array(z.string());
const figures = z.object({
  nodes: z.int().min(0),
  /** Number of nodes that should be running now. */
  running: z.int().min(0),
  /** `running` without the permanent nodes. */
  scaled: z.int().min(0),
  missing: z.int().min(0),
  emptying: names,
  /** Drained nodes; only these may be stopped. */
  release: names,
  why: z.string(),
});
export type Figures = Readonly<z.output<typeof figures>>;

export interface Scaler {
  /**
   * Starts or stops nodes to approach the desired count; called periodically. `end` cancels any waiting at shutdown.
   */
  follow(figures: Figures, end: AbortSignal): Promise<void>;
}

const plansAnswer = z.object({ plans: z.array(z.object({ scaling: z.unknown() })) });

/** Extracts the desired node counts from the leaders' plans. Returns undefined if no plan has them. */
export function figuresIn(plans: unknown): Figures | undefined {
  const answer = plansAnswer.safeParse(plans);
  const target = answer.success ? answer.data.plans.find(({ scaling }) => scaling !== undefined)?.scaling : undefined;
  return figures.safeParse(target).data;
}

/** Starts polling. Returns a stop function, which waits for the call in progress. */
export function followLeader(inbox: Inbox, scaler: Scaler, intervalMs: number, log: Log): () => Promise<void> {
  const end = new AbortController();
  let timer: NodeJS.Timeout | undefined;
  let turn: Promise<void> = Promise.resolve();

  async function poll(): Promise<void> {
    const target = figuresIn(await askCluster(inbox, "plan"));
    if (target !== undefined && !end.signal.aborted) await scaler.follow(target, end.signal);
  }
  function next(): void {
    timer = setTimeout(() => {
      turn = poll()
        .catch((error: unknown) =>
          log("error", "scalingFailed", { why: error instanceof Error ? error.message : String(error) }),
        )
        .then(() => {
          if (!end.signal.aborted) next();
        });
    }, intervalMs);
  }
  next();
  return async () => {
    end.abort();
    clearTimeout(timer);
    await turn;
  };
}
