/**
 * The topic that stores a group's marks. Committed offsets would expire, and the dead-letter topic has other readers, so
 * each group has a compacted topic for this.
 */

import * as Effect from "effect/Effect"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { visitPages } from "../consume/RangePages.ts"
import { redriveLogOf } from "../jobs/JobTopics.ts"
import { rangesOf, scan } from "../jobs/Pages.ts"
import { topicExists } from "../jobs/TopicSetup.ts"
import { fingerprintOf, Marks, replayMark } from "./Marks.ts"

/** Returns the committed marks of a log, which need not exist, by the id of their dead-letter topic. */
export const readRedriveLog = Effect.fnUntraced(function* (
  client: KafkaClient,
  name: string
): Effect.fn.Return<ReadonlyMap<string, Marks>, ClientError> {
  const all = new Map<string, Marks>()
  if (yield* topicExists(client, name))
    yield* scan(client, yield* rangesOf(client, name), (one) => replayMark(all, one))
  return all
})

/** Returns the marks of a dead-letter topic, with those of the topics that it is a copy of. */
export const loadMarks = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: string,
  topic: string
): Effect.fn.Return<Marks, ClientError> {
  const { topicId } = yield* client.retry(() => client.placement(topic, true))
  const all = yield* readRedriveLog(client, redriveLogOf(group))
  const marks = all.get(topicId) ?? new Marks(topicId)
  const others = [...all.values()].filter((one) => one !== marks)
  const ranges = others.length > 0 ? yield* rangesOf(client, topic) : []
  const sampled = others.flatMap((other) =>
    [...other.samples.values()].flatMap(({ partition, offset, fingerprint }) => {
      const range = ranges[partition]
      if (range === undefined || offset < range.from || offset >= range.end) return []
      return { ...range, from: offset, end: offset + 1, other, fingerprint }
    })
  )
  yield* visitPages(client, sampled, ({ records }, { other, fingerprint, partition, end }) => {
    if (records.some((one) => fingerprintOf(one) === fingerprint)) marks.inherit(other, partition, end)
    return "done"
  })
  return marks
})
