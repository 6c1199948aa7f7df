// Defines the names, attributes and status of this package's spans, using the OpenTelemetry API.
// - Nothing here is called unless the application registers a tracer provider or a host has an exporter
//   (`exporter.ts`).
// - Only sampled requests propagate a context.

import {
  type Attributes,
  context as contexts,
  ProxyTracerProvider,
  ROOT_CONTEXT,
  type SpanContext,
  SpanKind,
  SpanStatusCode,
  TraceFlags,
  type TracerProvider,
  trace,
} from "@opentelemetry/api";
import { isName } from "../../../src/base/names/subjects.js";
import { packageVersion } from "../../platform/version.js";
import { writeTraceparent } from "./traceparent.js";

/** An open span. */
export interface Visit {
  /** The `traceparent` for downstream requests; undefined if the span is not sampled. */
  readonly trace: string | undefined;
  /** `code` is the fault code if the operation failed. */
  end(code?: string): void;
}

export interface Tracing {
  /** A client call, as a child of the application's active span. */
  called(subject: string): Visit;
  /** A request at a router, as a child of the caller's span. */
  routed(subject: string, router: string, parent: SpanContext | undefined): Visit;
  /** Starts the span of an operation at a node. */
  executed(what: Attributes, node: string, parent: SpanContext): Visit;
}

const library = "foreshard";
const system = { "db.system.name": "foreshard" } as const;

/** The application's tracer provider; undefined if none is registered. */
export function registeredProvider(): TracerProvider | undefined {
  const provider = trace.getTracerProvider();
  const isEmpty = provider instanceof ProxyTracerProvider && provider.getDelegateTracer(library) === undefined;
  return isEmpty ? undefined : provider;
}

export function tracingOf(provider: TracerProvider): Tracing {
  const tracer = provider.getTracer(library, packageVersion());

  function begin(name: string, kind: SpanKind, attributes: Attributes, parent = ROOT_CONTEXT): Visit {
    const span = tracer.startSpan(name, { kind, attributes }, parent);
    const own = span.spanContext();
    return {
      trace: (own.traceFlags & TraceFlags.SAMPLED) === 0 ? undefined : writeTraceparent(own),
      end(code) {
        if (code !== undefined) span.setAttribute("error.type", code).setStatus({ code: SpanStatusCode.ERROR });
        span.end();
      },
    };
  }
  function below(parent: SpanContext | undefined) {
    return parent === undefined ? ROOT_CONTEXT : trace.setSpanContext(ROOT_CONTEXT, parent);
  }

  return {
    called(subject) {
      const { attributes, op } = queryIn(subject);
      return begin(`foreshard ${op}`, SpanKind.CLIENT, attributes, contexts.active());
    },
    routed(subject, router, parent) {
      const attributes = { ...queryIn(subject).attributes, "foreshard.router": router };
      return begin("foreshard.route", SpanKind.SERVER, attributes, below(parent));
    },
    executed(what, node, parent) {
      const attributes = { ...system, ...what, "foreshard.node": node };
      return begin("foreshard.execute", SpanKind.SERVER, attributes, below(parent));
    },
  };
}

/** Parses `foreshard.query.<table>.<op>`. Invalid names are omitted, because the caller controls the subject. */
function queryIn(subject: string): { readonly attributes: Attributes; readonly op: string } {
  const [, , table, op] = subject.split(".");
  const named = isName(op) ? op : "unknown";
  const attributes = { ...system, "db.operation.name": named };
  return { op: named, attributes: isName(table) ? { ...attributes, "db.collection.name": table } : attributes };
}
