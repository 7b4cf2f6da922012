/**
 * Carries a trace from `send` to the handler, with OpenTelemetry's names. A span costs more than a small record, so there
 * is none if nobody could see it: if the program has no tracer, and there is no trace to pass on.
 */
import { attributesOf, parentOf } from "@chronik-effect/queue/scoped/Spans.ts"
import * as Context from "effect/Context"
import * as Effect from "effect/Effect"
import type * as Fiber from "effect/Fiber"
import * as Tracer from "effect/Tracer"
import type { Stored } from "../api/Engine.ts"
import type { Sent } from "../api/Types.ts"
import { textsOf } from "./Records.ts"

/** OpenTelemetry's default limit. */
const LINKS_MAX = 128

export const hasTracer = (fiber: Fiber.Fiber<unknown, unknown>): boolean =>
  fiber.getRef(Tracer.Tracer) !== Tracer.nativeTracer

export const isTraced = (fiber: Fiber.Fiber<unknown, unknown>): boolean =>
  hasTracer(fiber) || Context.getOrUndefined(fiber.context, Tracer.ParentSpan) !== undefined

export const hasTrace = ({ headers }: Stored): boolean =>
  headers.length > 0 && headers.some(({ key }) => key === "traceparent")

export function describeSend(span: Tracer.Span, sent: ReadonlyArray<Sent>): void {
  span.attribute("messaging.operation.name", "send")
  span.attribute("messaging.operation.type", "send")
  if (sent.length !== 1) return span.attribute("messaging.batch.message_count", sent.length)
  span.attribute("messaging.destination.partition.id", `${sent[0]!.partition}`)
  span.attribute("messaging.kafka.offset", sent[0]!.offset)
}

/** The span of one record is a child of its sender's. That of several has links to theirs. */
export function inProcessSpan<A, E, R>(
  { topic, group, partition }: { readonly topic: string; readonly group: string; readonly partition: number },
  records: ReadonlyArray<Stored>,
  work: Effect.Effect<A, E, R>
): Effect.Effect<A, E, R> {
  const senders = records
    .slice(0, LINKS_MAX)
    .flatMap((record) => (hasTrace(record) && parentOf({ headers: textsOf(record) })) || [])
  const isBatch = records.length > 1
  const attributes = {
    ...attributesOf(topic),
    "messaging.operation.name": "process",
    "messaging.operation.type": "process",
    "messaging.consumer.group.name": group,
    "messaging.destination.partition.id": `${partition}`,
    ...(isBatch
      ? { "messaging.batch.message_count": records.length }
      : { "messaging.kafka.offset": records[0]!.offset })
  }
  const parent = isBatch ? undefined : senders[0]
  const links = isBatch ? senders.map((span) => ({ span, attributes: {} })) : undefined
  const options = { kind: "consumer", attributes, parent, links, root: parent === undefined } as const
  return Effect.useSpan(`process ${topic}`, options, (span) => Effect.withParentSpan(work, span))
}
