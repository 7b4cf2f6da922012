import { IDLE_MS, TOPICS_MAX, updateExportedTopics } from "@chronik-effect/server/admin/metrics/TopicMetrics.ts"
import { MeasureSet } from "@chronik-effect/server/observe/Measures.ts"
import { expect, it } from "vitest"

it("gives the slot of an idle topic to an active one, and forgets deleted topics", () => {
  const measures = new MeasureSet()
  const topics = new Map(
    Array.from({ length: TOPICS_MAX + 2 }, (_, i) => [`t${i}`, { inBytes: 1_000 - i, outBytes: 0 }])
  )
  const omittedAt = (nowMs: number) => {
    for (const topic of ["t99", "t101"]) topics.get(topic)!.outBytes++
    updateExportedTopics(measures, topics, nowMs)
    return [...topics.keys()].filter((topic) => !measures.namedTopics.has(topic))
  }
  expect(omittedAt(0)).toEqual(["t100", "t101"])
  expect(omittedAt(IDLE_MS - 1)).toEqual(["t100", "t101"])
  expect(omittedAt(IDLE_MS)).toEqual(["t98", "t100"])
  updateExportedTopics(measures, new Map(), IDLE_MS)
  expect([measures.namedTopics.size, measures.topicActivity.size]).toEqual([0, 0])
})
