/**
 * The node's `Tracer`. It decides which traces are sampled, and passes their spans to a `SpanSink`: the OTLP exporter,
 * or the `Tracer` of a program that embeds the node.
 *
 * A span with a parent follows its parent's decision, also across nodes. A new trace is sampled unless too many traces
 * of its name have started in this second, so that a flood of heartbeats cannot displace an election.
 *
 * A sink never sees the result or the error message of an effect, because those can contain passwords and tokens.
 */
import { Cause, Context, Effect, Exit, Layer, Option, Predicate, References, Tracer } from "effect"
import type { OpenSpan, SpanContext, SpanSink } from "./Observer.ts"
import { ERROR_TYPE } from "./Spans.ts"

export const TRACES_PER_SECOND_MAX = 50
/** The limit for a text attribute, because clients choose some of them. */
export const ATTRIBUTE_LENGTH_MAX = 512
/** Attributes of Effect's HTTP spans that are left out, because the query of an admin call holds its input. */
const WITHHELD: ReadonlySet<string> = new Set(["url.full", "url.query"])
const NANOS_PER_SECOND = 1_000_000_000n

/** Marks a new trace that was selected after the fact, and is therefore exempt from the rate limit. */
export const Preselected: Context.Reference<boolean> = Context.Reference("chronik/Preselected", {
  defaultValue: () => false
})

type SpanOptions = Parameters<Tracer.Tracer["span"]>[0]

class SinkSpan extends Tracer.NativeSpan {
  readonly open: OpenSpan

  constructor(options: SpanOptions, open: OpenSpan) {
    super({ ...options, sampled: open.sampled })
    this.open = open
  }

  override get traceId(): string {
    return this.open.traceId
  }

  override get spanId(): string {
    return this.open.spanId
  }

  override attribute(key: string, value: unknown): void {
    if (value === undefined || value === null || WITHHELD.has(key)) return
    const isLong = typeof value === "string" && value.length > ATTRIBUTE_LENGTH_MAX
    // Copy the characters, because a slice would keep the whole string in memory.
    super.attribute(key, isLong ? [...value.slice(0, ATTRIBUTE_LENGTH_MAX)].join("") : value)
  }

  override end(endNanos: bigint, exit: Exit.Exit<unknown, unknown>): void {
    if (this.status._tag === "Ended") return
    if (Exit.isFailure(exit) && !this.attributes.has(ERROR_TYPE)) {
      if (Cause.hasInterruptsOnly(exit.cause)) this.attribute("effect.fiber.interrupted", true)
      else this.attribute(ERROR_TYPE, errorTypeOf(Cause.squash(exit.cause)))
    }
    super.end(endNanos, Exit.void)
    const { attributes } = this
    const errorType = attributes.has(ERROR_TYPE) ? String(attributes.get(ERROR_TYPE)) : undefined
    this.open.end({ endNanos, attributes, errorType, links: this.links.map(({ span }) => contextOf(span)) })
  }
}

/** Returns the name of an error. `_OTHER` is OpenTelemetry's fallback. */
const errorTypeOf = (error: unknown): string => {
  if (Predicate.hasProperty(error, "_tag")) return String(error._tag)
  return error instanceof Error ? error.name : "_OTHER"
}

/** Returns a span as a sink knows it. */
export const contextOf = (span: Tracer.AnySpan): SpanContext =>
  span instanceof SinkSpan ? span.open : { traceId: span.traceId, spanId: span.spanId, sampled: span.sampled }

/** Returns a function that admits a limited number of traces per name and second. */
const makeRateLimit = (): ((options: SpanOptions) => boolean) => {
  const counts = new Map<string, number>()
  let second = 0n
  return ({ name, startTime }) => {
    // A request's span starts when the request arrived, so start times can go back a little.
    const now = startTime / NANOS_PER_SECOND
    if (now > second || now < second - 1n) {
      second = now
      counts.clear()
    }
    const count = (counts.get(name) ?? 0) + 1
    counts.set(name, count)
    return count <= TRACES_PER_SECOND_MAX
  }
}

export const make = (sink: SpanSink, node: number): Tracer.Tracer => {
  const admits = makeRateLimit()
  return Tracer.make({
    span: (options) => {
      const { name, kind, startTime, annotations } = options
      const parent = Option.getOrUndefined(options.parent)
      const sampled = options.sampled && (parent?.sampled ?? (Context.get(annotations, Preselected) || admits(options)))
      if (!sampled) return new Tracer.NativeSpan({ ...options, sampled })
      const open = sink({ name, kind, startNanos: startTime, parent: parent && contextOf(parent) })
      const span = new SinkSpan(options, open)
      span.attribute("chronik.node", node)
      return span
    }
  })
}

export const layer = (sink: SpanSink, node: number): Layer.Layer<never> =>
  Layer.sync(Tracer.Tracer, () => make(sink, node))

/** Turns spans off, unless the layers around the node provide a `Tracer`. */
export const layerWithoutSink: Layer.Layer<never> = Layer.effect(
  References.TracerEnabled,
  Effect.map(Tracer.Tracer, (tracer) => tracer !== Tracer.nativeTracer)
)
