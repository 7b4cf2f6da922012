/**
 * The interfaces through which a node hands over its spans, log lines and metrics.
 *
 * They use only plain data and functions, because a program that embeds the broker has its own copy of `effect`. None
 * of the functions may throw.
 */
import type { Family } from "./MetricPage.ts"

export interface SpanContext {
  readonly traceId: string
  readonly spanId: string
  readonly sampled: boolean
}

export interface SpanStart {
  readonly name: string
  readonly kind: "internal" | "server" | "client" | "producer" | "consumer"
  /** An `OpenSpan` of the same sink, or the context of a span in another process. */
  readonly parent: SpanContext | undefined
  readonly startNanos: bigint
}

export interface SpanEnd {
  readonly endNanos: bigint
  readonly attributes: ReadonlyMap<string, unknown>
  readonly links: ReadonlyArray<SpanContext>
  /** Undefined unless the operation failed. */
  readonly errorType: string | undefined
}

/** A span that a sink has started. The sink chooses the ids, and may decline to sample the span. */
export interface OpenSpan extends SpanContext {
  readonly end: (end: SpanEnd) => void
}

/** Receives the sampled spans of a node, each when it starts. */
export type SpanSink = (start: SpanStart) => OpenSpan

export interface LogLine {
  readonly level: "Trace" | "Debug" | "Info" | "Warn" | "Error" | "Fatal"
  readonly message: ReadonlyArray<unknown>
  /** The errors that were logged with the message. */
  readonly errors: ReadonlyArray<Error>
  readonly annotations: Readonly<Record<string, unknown>>
  /** The span in which the line was logged. */
  readonly span: SpanContext | undefined
}

/** A program that embeds a node. The node does not collect a signal whose receiver is undefined. */
export interface Observer {
  readonly spans: SpanSink | undefined
  /** The fraction of all requests whose spans are wanted, besides those that the node selects. */
  readonly sample: number
  /** Replaces the log on stderr. */
  readonly log: ((line: LogLine) => void) | undefined
  /** Receives the current values of all metrics, once per second. */
  readonly metrics: ((families: ReadonlyArray<Family>) => void) | undefined
  /** Called at startup with a function that hands over the pending spans and the current metrics immediately. */
  readonly attached: (flush: () => Promise<void>) => void
}

/** The key under which the Effect layers add their `Observer` to the options of `startBroker`. */
export const OBSERVER: unique symbol = Symbol.for("chronik-effect/Observer")
