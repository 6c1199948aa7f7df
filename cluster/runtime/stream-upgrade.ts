// Adds `republish` to the streams of a cluster that an older release created. This waits for the cluster version,
// because an older host would take an updated stream for a recreated one (`stream-identity.ts`).

import { fieldsOf } from "../../src/base/kernel/fields.js";
import type { Inbox } from "./inbox.js";
import { callApiLater, jsErrors } from "./jetstream.js";
import { updatedConfig } from "./stream-identity.js";
import { republishing, type StreamSpec, type StreamsOptions, wantedStreams } from "./streams.js";

/** Returns false if it must be called again. */
export async function upgradeStreams(inbox: Inbox, layout: StreamsOptions, timeoutMs: number): Promise<boolean> {
  async function upgrade(spec: StreamSpec): Promise<boolean> {
    const added = republishing(spec);
    if (added === undefined) return true;
    const info = await callApiLater(inbox, `STREAM.INFO.${spec.name}`, undefined, timeoutMs);
    if (info.kind !== "ok") return info.kind === "error" && info.error.errCode === jsErrors.streamNotFound;
    if (fieldsOf(info.body.config).republish !== undefined) return true;
    const answer = await callApiLater(inbox, `STREAM.UPDATE.${spec.name}`, updatedConfig(info.body, added), timeoutMs);
    return answer.kind === "ok";
  }
  return (await Promise.all(wantedStreams(layout).map(upgrade))).every(Boolean);
}
