// Keeps a node's capacity estimate in its store. It is stored per core, because the next run may have another CPU
// limit.

import { type Effects, none } from "../../src/base/kernel/effect.js";
import { capacityKey } from "../../src/data/fragment/layout.js";
import type { Store } from "../../src/data/fragment/store.js";
import type { Prior } from "../../src/prediction/load/efficiency.js";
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
