// Assembles the handlers of the supervisor service.

import { ok } from "../../../src/base/kernel/fault.js";
import type { NatsLoad } from "../../../src/control/nats/balancer.js";
import type { Publications } from "../../changes/publications.js";
import type { Logins } from "../../logins/logins.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { natsStatus } from "../../nats-server/status.js";
import type { Inbox } from "../../runtime/inbox.js";
import type { Growth } from "../growth/growth.js";
import type { Resizing } from "../resizing.js";
import { readAudit } from "./audit-log.js";
import { exportLoadHistory, importLoadHistory } from "./load-history.js";
import type { Machines } from "./machines.js";
import { serveResize } from "./resize.js";
import type { SupervisorHandlers } from "./service.js";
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
