// Assembles the handlers of the supervisor service.

import { faultIn } from "../../../actors/router/faults.js";
import type { BodyOf } from "../../../src/api/protocol/operations.js";
import { fail, ok } from "../../../src/base/kernel/fault.js";
import { fieldsOf } from "../../../src/base/kernel/fields.js";
import { streams } from "../../../src/base/names/subjects.js";
import type { NatsLoad } from "../../../src/control/nats/balancer.js";
import type { Publications } from "../../changes/publications.js";
import type { Logins } from "../../logins/logins.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { natsStatus } from "../../nats-server/status.js";
import type { Inbox } from "../../runtime/inbox.js";
import { callApiLater, jsErrors, numberOf, stringOf } from "../../runtime/jetstream.js";
import type { Growth } from "../growth/growth.js";
import { inventoryQuestion, type SurveyPorts, survey } from "../peers/survey.js";
import type { Resizing } from "../resizing.js";
import { exportLoadHistory, importLoadHistory } from "./load-history.js";
import type { Machines } from "./machines.js";
import type { SupervisorAnswer, SupervisorHandlers } from "./service.js";
import { tenantIssuer } from "./tenant-credentials.js";
import { createUserAdmin } from "./users.js";

export interface HandlerPorts {
  readonly access: EngineAccess;
  /** Undefined with NATS servers whose logins are managed elsewhere. */
  readonly logins: Logins | undefined;
  readonly inbox: Inbox;
  readonly publications: Publications;
  readonly machines: Machines;
  readonly growth: Growth["handlers"];
  readonly resizing: Resizing;
  natsLoad(): NatsLoad | undefined;
}

export function supervisorHandlers({
  access,
  logins,
  inbox,
  publications,
  machines,
  growth,
  resizing,
  natsLoad,
}: HandlerPorts): SupervisorHandlers {
  return {
    ...createUserAdmin(logins, access),
    addTenantCredential: tenantIssuer(logins, access, inbox),
    ...growth,
    resize: serveResize(machines, resizing),
    publishChanges: publications.publishChanges,
    unpublishChanges: publications.unpublishChanges,
    publications: publications.publications,
    natsStatus: async () => ok({ ...(await natsStatus(access, inbox)), load: natsLoad() }),
    audit: (body) => readAudit(inbox, body),
    exportLoadHistory: (body) => exportLoadHistory(inbox, body),
    importLoadHistory: (body) => importLoadHistory(inbox, body),
    machineStatus: async (_body, grantedMs) => ok(await machines.status(grantedMs)),
    rollingRestart: (_body, grantedMs) => machines.restart.begin(grantedMs),
    restartState: async () => ok(await machines.restart.state()),
  };
}

// Reads the audit stream in pages, newest first.

const callMs = 2_000;
const atOnce = 32;

export async function readAudit(inbox: Inbox, { limit, before }: BodyOf<"audit">): Promise<SupervisorAnswer> {
  const info = await callApiLater(inbox, `STREAM.INFO.${streams.audit}`, undefined, callMs);
  if (info.kind !== "ok") return silent;
  const state = fieldsOf(info.body.state);
  const firstSeq = numberOf(state.first_seq);
  let seq = Math.min(numberOf(state.last_seq), (before ?? Number.POSITIVE_INFINITY) - 1);
  const acts: object[] = [];
  while (seq >= Math.max(1, firstSeq) && acts.length < limit) {
    const count = Math.min(atOnce, limit - acts.length, seq - firstSeq + 1);
    const found = await Promise.all(Array.from({ length: count }, (_, at) => readOne(inbox, seq - at)));
    // Fail rather than omit an unreadable record, which would suggest that the action never happened.
    if (found.includes("unread")) return silent;
    acts.push(...found.filter((one) => typeof one === "object"));
    seq -= count;
  }
  return ok({ acts, next: seq >= Math.max(1, firstSeq) ? seq + 1 : null });
}

const silent = fail("UNAVAILABLE", "the audit stream does not answer; try again");

/** Returns undefined if the record is missing or undecodable. */
async function readOne(inbox: Inbox, seq: number): Promise<object | "unread" | undefined> {
  const answer = await callApiLater(inbox, `STREAM.MSG.GET.${streams.audit}`, { seq }, callMs);
  if (answer.kind === "error" && answer.error.errCode === jsErrors.noMessage) return undefined;
  if (answer.kind !== "ok") return "unread";
  const text = Buffer.from(stringOf(fieldsOf(answer.body.message).data), "base64").toString("utf8");
  try {
    const note: unknown = JSON.parse(text);
    return typeof note === "object" && note !== null ? { seq, ...note } : undefined;
  } catch {
    return undefined;
  }
}

// Passes a `resize` request to the supervisor of the machine that it names.

const topic = "resize";

function serveResize(ports: SurveyPorts, resizing: Resizing): SupervisorHandlers["resize"] {
  ports.peers.on(topic, async (body) => {
    const resized = await resizing.resize(Number(fieldsOf(body).nodes));
    return resized.ok ? resized.value : { fault: resized.fault };
  });
  return async ({ nodes, machine = "" }, grantedMs) => {
    const { machines } = await survey(ports, inventoryQuestion, grantedMs / 3);
    const target = machines.find(({ name }) => name === machine);
    if (target === undefined) {
      const names = machines.map(({ name }) => name).join(", ");
      const remedy = names === "" ? "this cluster has one machine, so leave it out" : `these answer: ${names}`;
      return fail(
        "NOT_FOUND",
        `${machine === "" ? "name a machine with --machine" : `there is no machine ${machine}`}; ${remedy}`,
      );
    }
    const reply = await ports.peers.ask(target.id, topic, { nodes }, grantedMs / 2);
    if (reply === undefined)
      return fail("UNKNOWN_OUTCOME", `${machine} did not answer; repeating the request is harmless`);
    const refused = faultIn(reply);
    return refused === undefined ? ok(fieldsOf(reply)) : { ok: false, fault: refused };
  };
}
