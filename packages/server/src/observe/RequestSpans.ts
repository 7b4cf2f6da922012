/**
 * The bridge from the flight recorder to the node's `Tracer`. `admin/otlp/RecordedSpans.ts` implements it, and is
 * loaded only if something collects the node's spans.
 */
import { Context, Effect, Layer, type Tracer } from "effect"

export interface RequestSpans {
  /** Adds the stages to the live span of the request that was recorded last, and ends the span. */
  readonly complete: (span: Tracer.Span) => Effect.Effect<void>
  /** Selects among the requests since the last flush that had no live span, and hands them to the `Tracer`. */
  readonly flush: Effect.Effect<void>
}

export const RequestSpans: Context.Service<RequestSpans, RequestSpans> = Context.Service("chronik/RequestSpans")

export const layerNoRequestSpans: Layer.Layer<RequestSpans> = Layer.succeed(RequestSpans, {
  complete: () => Effect.void,
  flush: Effect.void
})
