// Projects documents onto field paths. A path selects its whole subtree, and absent fields stay absent.

import type { Document, FieldPath, Value } from "./query.js";
import { isFields } from "./value.js";

/** The selected fields at one level. A name mapped to undefined selects its whole value. */
export interface Projection {
  readonly picks: ReadonlyMap<string, Projection | undefined>;
}

interface Draft {
  readonly picks: Map<string, Draft | undefined>;
}

export function createProjection(fields: readonly FieldPath[]): Projection {
  const root: Draft = { picks: new Map() };
  for (const path of fields) addPath(root, path);
  return root;
}

/** Has no effect if a prefix of the path is already selected. */
function addPath(root: Draft, path: FieldPath): void {
  let draft = root;
  for (const [index, name] of path.entries()) {
    const known = draft.picks.get(name);
    if (draft.picks.has(name) && known === undefined) return;
    const next = index === path.length - 1 ? undefined : (known ?? { picks: new Map() });
    draft.picks.set(name, next);
    if (next === undefined) return;
    draft = next;
  }
}

export function project(projection: Projection, document: Document): Document {
  const picked: Record<string, Value> = {};
  for (const [name, below] of projection.picks) {
    if (!Object.hasOwn(document, name)) continue;
    const value = document[name];
    if (value === undefined) continue;
    if (below === undefined) picked[name] = value;
    else if (isFields(value)) picked[name] = project(below, value);
  }
  return picked;
}
