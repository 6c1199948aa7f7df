// Adds a timeout to calls into another thread or process, since comlink's promises may never settle once it has exited.

import { fail, type Result } from "../../../src/base/kernel/fault.js";

/** Returns the result of `call`, or a fault if `timeoutMs` elapses or `ended` resolves first. */
export async function bounded<T>(
  what: string,
  call: Promise<Result<T>>,
  ended: Promise<string>,
  timeoutMs: number,
): Promise<Result<T>> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<Result<T>>((resolve) => {
    timer = setTimeout(
      () => resolve(fail("UNAVAILABLE", `${what} did not answer within ${Math.ceil(timeoutMs / 1000)} s`)),
      timeoutMs,
    );
  });
  const gone = ended.then((why): Result<T> => fail("UNAVAILABLE", `${what} ended: ${why}`));
  const failed = (error: unknown): Result<T> =>
    fail("INTERNAL", `${what} failed: ${error instanceof Error ? error.message : String(error)}`);
  try {
    return await Promise.race([call.catch(failed), late, gone]);
  } finally {
    clearTimeout(timer);
  }
}
