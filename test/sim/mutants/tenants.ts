// Leaks between tenants. The combined workload must catch each of them.

import { opCode } from "../../../src/api/protocol/exec-codec.js";
import { type Fields, type Mutant, onMessages, onOps } from "./tools.js";

type Wire = readonly unknown[];

/** Changes each encoded part of the operations that a node receives. */
function onParts(change: (part: Wire) => Wire): ReturnType<typeof onMessages> {
  return onMessages("node", (message) => {
    const { kind, subject, body } = message;
    if (kind !== "request" || !String(subject).endsWith(".exec") || !Array.isArray(body)) return message;
    return { ...message, body: body.with(1, (body[1] as readonly Wire[]).map(change)) };
  });
}

function withoutCredential(part: Wire): Wire {
  return part.slice(0, 4);
}

export const tenants: readonly Mutant[] = [
  {
    name: "tenantLeak",
    what: "a scan with a tenant credential returns the rows of other tenants",
    seconds: 4,
    features: ["credentials"],
    tamper: onOps((op) =>
      op.op === "scan" && (op.filter as Fields)?.op === "tenant" ? { ...op, filter: undefined } : op,
    ),
  },
  {
    name: "tenantWatchLeak",
    what: "a watch with a tenant credential reports the changes of other tenants",
    seconds: 4,
    features: ["credentials"],
    // The node checks a watch's result against the credential too, so removing only the filter leaks nothing.
    tamper: onParts((part) => {
      const ops = part[2] as readonly Wire[];
      if (!ops.every(([code]) => code === opCode.changes)) return part;
      const unfiltered = ops.map((op) => op.with(5, null));
      return withoutCredential(part).with(2, unfiltered);
    }),
  },
  {
    name: "credentialIgnored",
    what: "a node executes the operations of a tenant credential without checking them",
    seconds: 4,
    features: ["credentials"],
    tamper: onParts(withoutCredential),
  },
];
