import { Data, Effect, Tracer } from "effect"
import { TestClock } from "effect/testing"
import { expect, it } from "vitest"
import * as NodeTracer from "../../src/observe/NodeTracer.ts"
import { ERROR_TYPE, makeSpans, noSpans } from "../../src/observe/Spans.ts"
import { SpanLog } from "./SpanLog.ts"

const spansOf = async (effect: Effect.Effect<unknown>) => {
  const log = new SpanLog()
  await Effect.runPromise(Effect.provide(effect, [NodeTracer.layer(log.sink, 3), TestClock.layer()]))
  return log.spans
}

it("limits new traces per name and second, and a child follows its parent's decision", async () => {
  const heartbeat = Effect.void.pipe(Effect.withSpan("child"), Effect.withSpan("Heartbeat"))
  const remote = (sampled: boolean) => Tracer.externalSpan({ traceId: "a".repeat(32), spanId: "b".repeat(16), sampled })
  const spans = await spansOf(
    Effect.all([
      Effect.replicateEffect(heartbeat, NodeTracer.TRACES_PER_SECOND_MAX + 20),
      Effect.withSpan(Effect.void, "election"),
      Effect.withSpan(Effect.void, "Heartbeat", { parent: remote(true) }),
      Effect.withSpan(Effect.void, "declined", { parent: remote(false) }),
      TestClock.adjust("1 second"),
      heartbeat
    ])
  )
  const counts = [...Map.groupBy(spans, ({ name }) => name)].map(([name, all]) => [name, all.length])
  expect(Object.fromEntries(counts)).toEqual({ Heartbeat: 52, child: 51, election: 1 })
})

it("reports the type of an error, but no message, no query and no long text", async () => {
  class Denied extends Data.TaggedError("Denied")<{ readonly message: string }> {}
  const attributes = { "url.query": "password=hunter2", group: "g".repeat(40_000) }
  const spans = await spansOf(
    Effect.all([
      Effect.ignore(Effect.withSpan(Effect.fail(new Denied({ message: "hunter2" })), "failed", { attributes })),
      Effect.withSpan(Effect.annotateCurrentSpan(ERROR_TYPE, "NOT_CONTROLLER"), "rejected"),
      Effect.exit(Effect.withSpan(Effect.interrupt, "interrupted")),
      Effect.map(makeSpans, ({ start, end }) => end(start("callback"), "REQUEST_TIMED_OUT"))
    ])
  )
  expect(spans.map(({ errorType }) => errorType)).toEqual(["Denied", "NOT_CONTROLLER", undefined, "REQUEST_TIMED_OUT"])
  expect(Object.fromEntries(spans[0]!.attributes)).toEqual({
    "chronik.node": 3,
    "error.type": "Denied",
    group: "g".repeat(NodeTracer.ATTRIBUTE_LENGTH_MAX)
  })
})

it("starts no span if nothing collects spans", () => {
  const both = Effect.all([makeSpans, Effect.makeSpan("unseen")])
  const [spans, span] = Effect.runSync(Effect.provide(both, NodeTracer.layerWithoutSink))
  expect([spans, span.sampled]).toEqual([noSpans, false])
})
