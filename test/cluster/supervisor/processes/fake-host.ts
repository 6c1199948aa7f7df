// A fake host whose spec scripts its behaviour, for tests of the supervisor and its handles.

import { appendFileSync, existsSync } from "node:fs";
import type { RunningHost } from "../../../../cluster/supervisor/processes/handle.js";
import { fail, ok, type Result } from "../../../../src/base/kernel/fault.js";

export interface FakeSpec {
  readonly id: string;
  readonly incarnation: string;
  /** File to which each start and stop appends a line. */
  readonly journal: string;
  readonly refuse?: string;
  readonly hangAtStop?: boolean;
  /** The host fails once this file exists. */
  readonly failFile?: string;
}

export async function startHost(spec: FakeSpec): Promise<Result<RunningHost>> {
  const note = (what: string): void => appendFileSync(spec.journal, `${what} ${spec.id}\n`);
  note("start");
  if (spec.refuse !== undefined) return fail("CONFIG", spec.refuse);
  let busy: NodeJS.Timeout | undefined;
  const failed = new Promise<string>((resolve) => {
    busy = setInterval(
      () => spec.failFile !== undefined && existsSync(spec.failFile) && resolve("it was told to fail"),
      50,
    );
  });
  return ok({
    failed,
    crash: async () => note("crash"),
    stats: () => ({ id: spec.id, incarnation: spec.incarnation }),
    async stop(leaving) {
      note(leaving ? "leave" : "stop");
      if (spec.hangAtStop === true) await new Promise(() => undefined);
      clearInterval(busy);
    },
  });
}
