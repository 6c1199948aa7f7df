// The result of one health check.

export interface Check {
  readonly name: string;
  /** `unknown` means that the data was unavailable. */
  readonly state: "well" | "warning" | "wrong" | "unknown";
  readonly found: string;
  /** Empty if no action is needed. */
  readonly remedy: string;
  readonly evidence?: readonly string[];
}

export function check(name: string, state: Check["state"], found: string, remedy = ""): Check {
  return { name, state, found, remedy };
}
