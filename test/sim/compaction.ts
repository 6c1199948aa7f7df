// Compaction of a node's store as its actors experience it: slow steps during the copy, no flushes during the swap, and
// an incident if the disk fills or the node is killed. The contents of the store do not change.

import type { Random } from "../../src/base/kernel/random.js";
import { calmHost } from "./host.js";
import type { Seat, World } from "./world.js";

/** For a mutant: worlds in which the copy misses the commits made after it began. */
export const skipsReplay = new WeakSet<World>();

/** Returns false if the node is not running. */
export function compact(world: World, seat: Seat, random: Random, isStopped: () => boolean): boolean {
  const { host, store } = seat;
  if (host === undefined || store === undefined) return false;
  const [copyMs, swapMs, ending] = [100 + random.next() * 2000, 5 + random.next() * 1500, random.next()];
  const stale = skipsReplay.has(world) ? store.copy() : undefined;
  const after = (ms: number, step: () => void): void => {
    world.clock.after(ms, () => {
      if (seat.host === host) step();
      else store.incidents.push({ subtype: "compactionInterrupted", outcome: "healed", note: "killed" });
    });
  };
  const finish = (): void => {
    world.pace(seat, calmHost);
    if (stale === undefined) return;
    store.flush();
    store.restore(stale);
  };
  const swap = (): void => {
    world.pace(seat, { ...calmHost, flushMs: swapMs });
    if (ending < 0.2 && !isStopped()) world.crash(seat, "killed during a compaction");
    after(swapMs, finish);
  };
  const fillDisk = (): void => {
    const untilMs = world.clock.nowMs + swapMs;
    store.space = () => (isStopped() || world.clock.nowMs >= untilMs ? "ok" : "full");
    store.incidents.push({ subtype: "compactionFailed", outcome: "noticed", note: "the disk is full" });
    world.pace(seat, calmHost);
  };
  world.pace(seat, { stepMs: 2, flushMs: 2 * calmHost.flushMs });
  after(copyMs, ending > 0.85 ? fillDisk : swap);
  return true;
}
