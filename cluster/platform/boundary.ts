// Catches, counts and logs errors in callbacks passed to libraries. A NATS client stops reading permanently if a
// subscription throws, and an unhandled rejection or timer error terminates the process.
// - A callback wrapped by `around` never throws or causes an unhandled rejection.
// - Each call site logs at most once per `quietMs`, with the number of errors since its last entry.

import { type Log, silentLog } from "./log.js";

export interface Boundary {
  /** Wraps a callback for use by a library. `place` identifies it in the log. */
  around<A extends readonly unknown[]>(place: string, callback: (...args: A) => unknown): (...args: A) => void;
  /** Counts and logs an error that the caller has caught. */
  report(place: string, error: unknown): void;
  /** Errors since the start. */
  caught(): number;
}

const quietMs = 10_000;

interface Place {
  loggedAtMs: number;
  unlogged: number;
}

export function createBoundary(log: Log = silentLog): Boundary {
  const places = new Map<string, Place>();
  let count = 0;

  function note(place: string, error: unknown): void {
    count++;
    const known = places.get(place) ?? { loggedAtMs: Number.NEGATIVE_INFINITY, unlogged: 0 };
    places.set(place, known);
    known.unlogged++;
    const nowMs = performance.now();
    if (nowMs - known.loggedAtMs < quietMs) return;
    const why = error instanceof Error ? (error.stack ?? error.message) : String(error);
    log("error", "errorCaught", { place, times: known.unlogged, why });
    known.loggedAtMs = nowMs;
    known.unlogged = 0;
  }

  return {
    around:
      (place, callback) =>
      (...args) => {
        try {
          const given = callback(...args);
          if (given instanceof Promise) given.catch((error: unknown) => note(place, error));
        } catch (error) {
          note(place, error);
        }
      },
    report: note,
    caught: () => count,
  };
}
