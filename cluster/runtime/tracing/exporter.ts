// Exports a host's spans by OTLP over HTTP. The OpenTelemetry packages are large and most clusters do not need them, so
// users install them separately and only this file loads them.
// - Buffering is bounded. Spans that cannot be sent are dropped, with one warning per outage.
// - Shutdown flushes the remaining spans, with a short timeout.

import type { TracerProvider } from "@opentelemetry/api";
import type { SpanExporter } from "@opentelemetry/sdk-trace";
import { fail, ok, type Result } from "../../../src/base/kernel/fault.js";
import type { Log } from "../../platform/log.js";

export interface Exporter {
  readonly provider: TracerProvider;
  close(): Promise<void>;
}

export interface ExporterSpec {
  /** `http://host:port`, optionally with a path that replaces OTLP's `/v1/traces`. */
  readonly url: string;
  /** Id of the host that emits the spans. */
  readonly id: string;
  readonly version: string;
  readonly log: Log;
}

/** The tested versions; package.json has the same ranges. */
const packages = "@opentelemetry/sdk-trace@3 @opentelemetry/resources@3 @opentelemetry/exporter-trace-otlp-http@0.303";
const sendEveryMs = 1000;
const sendTimeoutMs = 5000;
const shutdownTimeoutMs = 1000;
const tracesPath = "/v1/traces";

/** Fails with CONFIG if the packages are not installed. */
export async function checkExporter(): Promise<Result<void>> {
  const loaded = await load();
  return loaded.ok ? ok(undefined) : loaded;
}

export async function openExporter({ url, id, version, log }: ExporterSpec): Promise<Result<Exporter>> {
  const loaded = await load();
  if (!loaded.ok) return loaded;
  const [sdk, { resourceFromAttributes }, { OTLPTraceExporter }] = loaded.value;
  const sender = watched(new OTLPTraceExporter({ url: addressOf(url), timeoutMillis: sendTimeoutMs }), log);
  const processor = new sdk.BatchSpanProcessor({
    exporter: sender,
    scheduledDelayMillis: sendEveryMs,
    exportTimeoutMillis: sendTimeoutMs,
  });
  const provider = new sdk.TracerProvider({
    resource: resourceFromAttributes({
      "service.name": "foreshard",
      "service.version": version,
      "service.instance.id": id,
    }),
    spanProcessors: [processor],
  });
  return ok({ provider, close: () => within(shutdownTimeoutMs, provider.shutdown()) });
}

async function load() {
  try {
    return ok(
      await Promise.all([
        import("@opentelemetry/sdk-trace"),
        import("@opentelemetry/resources"),
        import("@opentelemetry/exporter-trace-otlp-http"),
      ]),
    );
  } catch (error) {
    const why = (error instanceof Error ? error.message : String(error)).split(/\n| imported from /, 1)[0];
    return fail("CONFIG", `tracing requires the optional OpenTelemetry packages: npm install ${packages} (${why})`);
  }
}

function addressOf(url: string): string {
  const address = new URL(url);
  if (address.pathname === "/") address.pathname = tracesPath;
  return address.href;
}

function watched(inner: SpanExporter, log: Log): SpanExporter {
  let failed = false;
  return {
    export(spans, done) {
      inner.export(spans, (result) => {
        if (result.error !== undefined && !failed) log("warn", "tracesNotSent", { why: result.error.message });
        failed = result.error !== undefined;
        done(result);
      });
    },
    shutdown: () => inner.shutdown(),
    forceFlush: async () => inner.forceFlush?.(),
  };
}

async function within(timeoutMs: number, work: Promise<void>): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<void>((resolve) => {
    timer = setTimeout(resolve, timeoutMs);
  });
  await Promise.race([work.catch(() => undefined), limit]);
  clearTimeout(timer);
}
