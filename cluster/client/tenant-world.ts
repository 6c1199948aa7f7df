// Sends the requests of a tenant credential to the routers of the cluster. Such a client has no router of its own,
// because fragment bounds and unique indexes contain the keys of other tenants.

import { expiredFault } from "../../src/api/tenant/access.js";
import { type TenantCredential, tenantSubjects } from "../../src/api/tenant/credential.js";
import type { Connection } from "../runtime/connection.js";
import { openInbox } from "../runtime/inbox.js";
import { createRequests } from "../runtime/requests.js";
import { closedFault, type EdgeWorld } from "./edge-world.js";
import { retryingAsk } from "./retrying-ask.js";

export function openTenantWorld(connection: Connection, user: string, credential: TenantCredential): EdgeWorld {
  const inbox = openInbox(connection);
  const requests = createRequests({ connection, inbox, request: () => undefined });
  const prefix = tenantSubjects.requestPrefix(user);
  let isClosed = false;
  const ask = retryingAsk({
    send: (subject, body, timeoutMs, done) =>
      requests.ask(subject.replace(/^foreshard\.query/, prefix), body, timeoutMs, done),
    // The server closes the connection of an expired credential, so no reply would say so.
    obstacle: () => (isClosed ? closedFault : connection.isUp() ? undefined : expiredFault(credential, Date.now())),
    rejection: connection.rejection,
  });
  return {
    ask,
    shed: () => undefined,
    async close() {
      isClosed = true;
      requests.close();
      inbox.close();
    },
  };
}
