// Errors shared by several parts of the router.

import { type Fault, fault } from "../../src/base/kernel/fault.js";

export function unknownTable(name: string): Fault {
  const shown = name.length > 80 ? `${name.slice(0, 80)}…` : name;
  return fault(
    "UNKNOWN_TABLE",
    `there is no table ${JSON.stringify(shown)}; create it with \`foreshard table create\` or a request to foreshard.query._cluster.createTable, and list tables with \`foreshard table list\``,
    { table: shown },
  );
}

/** The request's table was dropped. A new table may have the same name. */
export const tableGone = fault("UNKNOWN_TABLE", "the table was dropped during the request");

const maxListedOperations = 40;

export function unknownOperation(op: string, known: readonly string[]): Fault {
  const shown = op.length > 80 ? `${op.slice(0, 80)}…` : op;
  const listed = known.slice(0, maxListedOperations).join(", ");
  const rest = known.length > maxListedOperations ? " and the others in detail.operations" : "";
  return fault(
    "UNKNOWN_OPERATION",
    `there is no operation ${JSON.stringify(shown)}; the operations are ${listed}${rest}`,
    {
      operations: known,
    },
  );
}
