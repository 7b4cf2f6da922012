import { Effect } from "effect"
import { expect, it } from "vitest"
import * as NodeTracer from "../../src/observe/NodeTracer.ts"
import { makeSpans, STEPS_MAX, SteppedSpan } from "../../src/observe/Spans.ts"
import { SpanLog } from "./SpanLog.ts"

it("gives a repeated step one span, and limits the steps of a trace", () => {
  const log = new SpanLog()
  const trace = SteppedSpan.start(
    Effect.runSync(Effect.withTracer(makeSpans, NodeTracer.make(log.sink, 1))),
    "election"
  )!
  const steps = Array.from({ length: 2 * STEPS_MAX }, (_, i) => `step ${i}`)
  for (const step of steps.flatMap((name) => [name, name])) trace.enter(step)
  trace.end("lost")
  expect(log.spans.map(({ name }) => name)).toEqual([...steps.slice(0, STEPS_MAX), "election"])
})
