// Requests from routers to the supervisor, which manages processes and users outside the actors.

import type { OperationsAt } from "./operations.js";

export interface SupervisorRequest {
  readonly op: OperationsAt<"supervisor">;
  /** The caller, as stamped by the server. */
  readonly by: string;
  readonly body: Readonly<Record<string, unknown>>;
}
