/**
 * Spans for code that runs outside a fiber, such as the shell of a state machine. Effect code uses `Effect.withSpan`
 * and `Effect.fn` instead. Both kinds of span go to the node's `Tracer`.
 *
 * A Kafka error is a value and not a failure of an effect. The attribute `error.type` therefore marks a span as failed,
 * however the span ends.
 */
import { Clock, Context, Effect, Exit, Option, References, Tracer } from "effect"

/** The attribute that marks a span as failed. Its value is a short name, such as `NOT_CONTROLLER`. */
export const ERROR_TYPE = "error.type"

export interface StartOptions {
  /** Without a parent, the span starts a new trace. */
  readonly parent?: Tracer.AnySpan | undefined
  readonly kind?: Tracer.SpanKind
  readonly attributes?: Readonly<Record<string, unknown>>
  /** How long ago the operation started. Default: 0. */
  readonly ageMicros?: number
}

export interface Spans {
  /** Starts a span. Returns undefined if nothing collects the node's spans. */
  readonly start: (name: string, options?: StartOptions) => Tracer.Span | undefined
  /** Ends a span, as failed if `errorType` is given. Only the first call for a span has an effect. */
  readonly end: (span: Tracer.Span | undefined, errorType?: string) => void
}

/** The `Spans` of a node whose spans nothing collects. */
export const noSpans: Spans = { start: () => undefined, end: () => {} }

/** Creates `Spans` for the current `Tracer`. */
export const makeSpans: Effect.Effect<Spans> = Effect.gen(function* () {
  const tracer = yield* Tracer.Tracer
  if (tracer === Tracer.nativeTracer || !(yield* References.TracerEnabled)) return noSpans
  const clock = yield* Clock.Clock
  return {
    start: (name, { parent, kind = "internal", attributes = {}, ageMicros = 0 } = {}) => {
      const span = tracer.span({
        name,
        parent: Option.fromUndefinedOr(parent),
        annotations: Context.empty(),
        links: [],
        startTime: clock.currentTimeNanosUnsafe() - BigInt(Math.round(ageMicros * 1_000)),
        kind,
        root: parent === undefined,
        sampled: parent?.sampled ?? true
      })
      for (const [key, value] of Object.entries(attributes)) span.attribute(key, value)
      return span
    },
    end: (span, errorType) => {
      if (span === undefined || span.status._tag === "Ended") return
      if (errorType !== undefined) span.attribute(ERROR_TYPE, errorType)
      span.end(clock.currentTimeNanosUnsafe(), Exit.void)
    }
  }
})

/** An election can be retried without end, but its trace must not grow without end. */
export const STEPS_MAX = 16

/** The span of a state machine's operation, with one child span for each of its consecutive steps. */
export class SteppedSpan {
  readonly span: Tracer.Span
  readonly #spans: Spans
  #step: Tracer.Span | undefined
  #steps = 0

  private constructor(spans: Spans, span: Tracer.Span) {
    this.#spans = spans
    this.span = span
  }

  /** Starts a new trace. Returns undefined if nothing collects the node's spans. */
  static start(spans: Spans, name: string): SteppedSpan | undefined {
    const span = spans.start(name)
    return span && new SteppedSpan(spans, span)
  }

  /** Ends the current step and starts the named one, unless they are the same. */
  enter(name: string): void {
    if (!this.span.sampled || this.#step?.name === name) return
    this.#spans.end(this.#step)
    this.#step = this.#steps++ < STEPS_MAX ? this.#spans.start(name, { parent: this.span }) : undefined
  }

  end(errorType: string | undefined): void {
    this.#spans.end(this.#step, errorType)
    this.#spans.end(this.span, errorType)
  }
}

/** The span of the current fiber, to pass as `parent` with a message to an actor or a peer. */
export const currentParent: Effect.Effect<Tracer.AnySpan | undefined> = Effect.withFiber((fiber) => {
  const span = Context.getOrUndefined(fiber.context, Tracer.ParentSpan)
  return Effect.succeed(fiber.getRef(References.TracerEnabled) ? span : undefined)
})

/** Runs an effect under the span that came with a message, if there is one. */
export const withParent =
  (parent: Tracer.AnySpan | undefined) =>
  <A, E, R>(effect: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
    parent === undefined ? effect : Effect.provideService(effect, Tracer.ParentSpan, parent)

/** Runs an effect under a span that was started earlier, and ends the span with the effect's outcome. */
export const runInSpan = <A, E, R>(effect: Effect.Effect<A, E, R>, span: Tracer.Span): Effect.Effect<A, E, R> =>
  Effect.onExit(withParent(span)(effect), (exit) =>
    span.status._tag === "Ended" ? Effect.void : Effect.map(Clock.currentTimeNanos, (now) => span.end(now, exit))
  )

const omitSpan = Context.omit(Tracer.ParentSpan, References.CurrentStackFrame)

/** Runs an effect outside the current span. Use it for a fiber that outlives the request that starts it. */
export const withoutParent = <A, E, R>(effect: Effect.Effect<A, E, R>): Effect.Effect<A, E, R> =>
  Effect.updateContext(effect, (context: Context.Context<R>) =>
    // The cast restores `R`, which never requires a span.
    Option.isSome(Context.getOption(context, Tracer.ParentSpan)) ? (omitSpan(context) as Context.Context<R>) : context
  )
