// Sets up tracing for a host: whether it is enabled, where spans go, and which requests become spans.

import { ok, type Result } from "../../src/base/kernel/fault.js";
import type { Log } from "../platform/log.js";
import { type Arrivals, executeArrivals, routeArrivals } from "../runtime/tracing/arrivals.js";
import { openExporter } from "../runtime/tracing/exporter.js";
import { registeredProvider, tracingOf } from "../runtime/tracing/tracing.js";
import type { HostSpec } from "./spec.js";

export interface HostTraces {
  /** Undefined if tracing is disabled. */
  readonly arrivals: Arrivals | undefined;
  close(): Promise<void>;
}

/** Exports to the configured URL, or else to a provider registered in this thread (`node --import` reaches all). */
export async function openHostTraces(spec: HostSpec, log: Log): Promise<Result<HostTraces>> {
  const { role, id, version, traces: url } = spec;
  const arrivalsOf = role === "router" ? routeArrivals : role === "node" ? executeArrivals : undefined;
  if (arrivalsOf === undefined) return ok(noTraces);
  const exporter = url === undefined ? undefined : await openExporter({ url, id, version, log });
  if (exporter !== undefined && !exporter.ok) return exporter;
  const provider = exporter?.value.provider ?? registeredProvider();
  if (provider === undefined) return ok(noTraces);
  return ok({
    arrivals: arrivalsOf(tracingOf(provider), id),
    close: async () => exporter?.value.close(),
  });
}

const noTraces: HostTraces = { arrivals: undefined, close: async () => undefined };
