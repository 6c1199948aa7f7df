// Keeps a node's capacity estimate in its store. It is stored per core, because the next run may have another CPU
// limit.

import { capacityKey } from "../../src/fragment/layout.js";
import type { Store } from "../../src/fragment/store.js";
import { type Effects, none } from "../../src/kernel/effect.js";
import type { Prior } from "../../src/load/efficiency.js";
import type { NodeState } from "./state.js";

const minChange = 0.05;

/** The value is two doubles: the work per core and its uncertainty. */
export function readStoredCapacity(store: Store): Prior | undefined {
  const bytes = store.get(capacityKey);
  if (bytes?.length !== 16) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset);
  const [workPerCore, uncertainty] = [view.getFloat64(0), view.getFloat64(8)];
  return workPerCore > 0 && Number.isFinite(workPerCore * uncertainty) ? { workPerCore, uncertainty } : undefined;
}

export function storeCapacity({ power, wiring: { store } }: NodeState): Effects {
  const { source, workPerCore = 0, uncertainty = 1 } = power.power;
  if ((source !== "saturation" && source !== "extrapolated") || (store.space?.() ?? "ok") !== "ok") return none;
  const stored = readStoredCapacity(store);
  if (isClose(workPerCore, stored?.workPerCore) && isClose(uncertainty, stored?.uncertainty)) return none;
  const value = new Uint8Array(16);
  const view = new DataView(value.buffer);
  view.setFloat64(0, workPerCore);
  view.setFloat64(8, uncertainty);
  return [{ kind: "commit", writes: [{ key: capacityKey, value }] }];
}

function isClose(value: number, stored = 0): boolean {
  return Math.abs(value - stored) < minChange * value;
}
