// Two ways to keep asynchronous work from overlapping.

/** Returns a function that runs each piece of work after the previous one has ended. */
export function takeTurns(): <T>(work: () => Promise<T>) => Promise<T> {
  let last: Promise<unknown> = Promise.resolve();
  return (work) => {
    const done = last.then(work, work);
    last = done;
    return done;
  };
}

/** Each call gets the result of a run that starts after it. Calls that wait at the same time share that run. */
export function sharedRuns<T>(work: () => Promise<T>): () => Promise<T> {
  const inTurn = takeTurns();
  let next: Promise<T> | undefined;
  return () => {
    next ??= inTurn(() => {
      next = undefined;
      return work();
    });
    return next;
  };
}
