// Leaks between tenants. The combined workload must catch each of them.

import { type Fields, type Mutant, onMessages, onOps } from "./tools.js";

export const tenants: readonly Mutant[] = [
  {
    name: "tenantLeak",
    what: "a scan with a tenant credential returns the rows of other tenants",
    features: ["credentials"],
    tamper: onOps((op) =>
      op.op === "scan" && (op.filter as Fields)?.op === "tenant" ? { ...op, filter: undefined } : op,
    ),
  },
  {
    name: "tenantWatchLeak",
    what: "a watch with a tenant credential reports the changes of other tenants",
    features: ["credentials"],
    tamper: onOps((op) => (op.op === "changes" ? { ...op, filter: undefined } : op)),
  },
  {
    name: "credentialIgnored",
    what: "a node executes the operations of a tenant credential without checking them",
    features: ["credentials"],
    tamper: onMessages("node", (message) => {
      const { kind, subject, body } = message;
      if (kind !== "request" || !String(subject).endsWith(".exec") || !Array.isArray(body)) return message;
      const parts = (body[1] as readonly (readonly unknown[])[]).map((part) => part.slice(0, 4));
      return { ...message, body: body.with(1, parts) };
    }),
  },
];
