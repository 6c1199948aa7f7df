// A request window that keeps its encoded entries in memory instead of a store.

import type { Bytes } from "../../../../src/base/kernel/bytes.js";
import { lsnOfWindowKey } from "../../../../src/data/fragment/layout.js";
import { createWindow, type RequestWindow } from "../../../../src/data/fragment/window.js";

export type MemoryWindow = RequestWindow & { readonly stored: ReadonlyMap<number, Bytes> };

export function memoryWindow(): MemoryWindow {
  const stored = new Map<number, Bytes>();
  const window = createWindow({ get: (key) => stored.get(lsnOfWindowKey(key)) }, 16);
  return {
    ...window,
    stored,
    add(record) {
      const writes = window.add(record);
      for (const { key, value } of writes) {
        if (value === undefined) stored.delete(lsnOfWindowKey(key));
        else stored.set(lsnOfWindowKey(key), value);
      }
      return writes;
    },
    restore(number, value) {
      stored.set(number, value);
      return window.restore(number, value);
    },
  };
}
