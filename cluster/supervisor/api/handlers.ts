// Assembles the handlers of the supervisor service.

import { fail, ok } from "../../../src/kernel/fault.js";
import type { NatsLoad } from "../../../src/nats/balancer.js";
import type { Publications } from "../../changes/publications.js";
import type { EngineAccess } from "../../nats-server/access.js";
import { natsStatus } from "../../nats-server/status.js";
import type { UserRegistry } from "../../nats-server/users.js";
import type { Log } from "../../platform/log.js";
import type { Inbox } from "../../runtime/inbox.js";
import type { Supervisor } from "../processes/supervisor.js";
import { readAudit } from "./audit-log.js";
import { createRolling } from "./rolling.js";
import type { SupervisorAnswer, SupervisorHandlers } from "./service.js";
import type { TenantCredentials } from "./tenant-credentials.js";
import { createUserAdmin } from "./users.js";

export interface HandlerPorts {
  readonly access: EngineAccess;
  /** Undefined with external NATS servers, whose users are managed elsewhere. */
  readonly book: UserRegistry | undefined;
  readonly supervisor: Supervisor;
  readonly inbox: Inbox;
  readonly log: Log;
  readonly publications: Publications;
  readonly tenantCredentials: TenantCredentials;
  /** Whether the cluster also has processes on other machines. */
  readonly isOneOfSeveral: boolean;
  natsLoad(): NatsLoad | undefined;
  notice(text: string): void;
}

export function supervisorHandlers({
  access,
  book: registry,
  supervisor,
  inbox,
  log,
  publications,
  tenantCredentials,
  isOneOfSeveral,
  natsLoad,
  notice,
}: HandlerPorts): SupervisorHandlers {
  const rolling = createRolling({
    inbox,
    hosts: () => supervisor.hosts(),
    restartHost: (id) => supervisor.restart(id),
    servers: () => access.servers().length,
    restartServer: (index) => access.restartServer(index),
    log,
    notice,
  });
  return {
    ...createUserAdmin(registry, access),
    addTenantCredential: tenantCredentials.issue,
    publishChanges: publications.publishChanges,
    unpublishChanges: publications.unpublishChanges,
    publications: publications.publications,
    natsStatus: async () => ok({ ...(await natsStatus(access, inbox)), load: natsLoad() }),
    audit: (body) => readAudit(inbox, body),
    rollingRestart: async (_body, grantedMs) => (isOneOfSeveral ? eachAlone() : rolling.begin(grantedMs)),
    restartState: () => rolling.state(),
  };
}

/** A supervisor cannot restart the hosts of another machine. */
function eachAlone(): SupervisorAnswer {
  return fail(
    "NOT_POSSIBLE",
    "this cluster runs on several machines, each with its own supervisor; restart one machine at a time, and continue when foreshard doctor reports no problem",
  );
}
