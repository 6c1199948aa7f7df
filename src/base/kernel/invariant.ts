// Assertions for conditions that only a bug can violate. Invalid input is a fault, not a violation.

export class InvariantViolation extends Error {
  override readonly name = "InvariantViolation";
}

/**
 * Throws unless `condition` holds. `rule` states what must be true; it appears in logs and incidents, so it must not
 * contain keys or documents. Pass a function if the text is expensive to build.
 */
export function invariant(condition: boolean, rule: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantViolation(typeof rule === "string" ? rule : rule());
}
