// Reads health and settings from a nats-server's monitoring port on loopback.
// It uses the full /healthz, because the `js-enabled-only` and `js-server-only` forms return 200 even with a dead
// stream.

import { get } from "node:http";
import * as z from "zod";
import { valueOfJson } from "../../src/base/kernel/json-text.js";
import { loopback } from "./config.js";

const settings = z.object({
  version: z.string(),
  max_payload: z.number(),
  jetstream: z
    .object({ config: z.object({ max_storage: z.number(), sync_always: z.boolean().optional() }).optional() })
    .optional(),
});
const meta = z.object({ meta_cluster: z.object({ leader: z.string().optional() }).optional() });
const health = z.object({ status: z.string(), error: z.string().optional() });

export interface ServerSettings {
  readonly version: string;
  readonly maxPayloadBytes: number;
  /** Absent if JetStream is disabled. */
  readonly jetstream?: { readonly maxFileBytes: number; readonly syncAlways: boolean };
}

/** Returns "ok" or a description of the problem. `isServerOnly` disregards the streams and the other servers. */
export async function fetchHealth(monitorPort: number, isServerOnly = false): Promise<string> {
  const answer = await fetchText(monitorPort, isServerOnly ? "/healthz?js-server-only=true" : "/healthz");
  if (answer === undefined) return "does not answer";
  const found = health.safeParse(valueOfJson(answer));
  if (!found.success) return "returned an invalid health report";
  return found.data.status === "ok" ? "ok" : (found.data.error ?? found.data.status);
}

export async function fetchSettings(monitorPort: number): Promise<ServerSettings | undefined> {
  const answer = await fetchText(monitorPort, "/varz");
  const found = settings.safeParse(answer === undefined ? undefined : valueOfJson(answer));
  if (!found.success) return undefined;
  const { version, max_payload, jetstream } = found.data;
  const config = jetstream?.config;
  if (config === undefined) return { version, maxPayloadBytes: max_payload };
  return {
    version,
    maxPayloadBytes: max_payload,
    jetstream: { maxFileBytes: config.max_storage, syncAlways: config.sync_always ?? false },
  };
}

/** Name of the JetStream meta leader; undefined for a single server. */
export async function fetchMetaLeader(monitorPort: number): Promise<string | undefined> {
  const answer = await fetchText(monitorPort, "/jsz");
  const found = meta.safeParse(answer === undefined ? undefined : valueOfJson(answer));
  return found.success ? found.data.meta_cluster?.leader : undefined;
}

function fetchText(port: number, path: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const asked = get({ host: loopback, port, path, timeout: 1_000, agent: false }, (answer) => {
      let text = "";
      answer.setEncoding("utf8");
      answer.on("data", (chunk: string) => {
        text += chunk;
      });
      answer.on("end", () => resolve(text));
      answer.on("error", () => resolve(undefined));
    });
    asked.on("timeout", () => asked.destroy());
    asked.on("error", () => resolve(undefined));
  });
}
