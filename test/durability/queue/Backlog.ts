/** Counts the jobs of a group that have not ended, in all topics through which they pass. */

import { groupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { shareOffsets } from "@chronik-effect/client/admin/ShareGroupAdmin.ts"
import { LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { CLOCK_PARTITION, retryTopicOf, waitTopicOf } from "@chronik-effect/client/jobs/JobTopics.ts"
import { topicExists } from "@chronik-effect/client/jobs/TopicSetup.ts"
import { Effect } from "effect"
import { listOffset } from "../../support/Offsets.ts"

/** Returns the end offset of each partition. A missing topic has none. */
export const endsOf = Effect.fnUntraced(function* (client: KafkaClient, topic: string) {
  if (!(yield* topicExists(client, topic))) return []
  const { partitions } = yield* client.retry(() => client.topic(topic))
  return yield* Effect.forEach(partitions, (_, partition) => listOffset(client, topic, partition, LATEST))
})

/** A job that moves during the count can be missed, but then the next count has another `end`. */
export const backlogOf = Effect.fnUntraced(function* (client: KafkaClient, group: string, jobTopic: string) {
  const backlog: Array<{ readonly at: string; readonly end: number; readonly lag: number }> = []
  for (const topic of [jobTopic, retryTopicOf(group, jobTopic)]) {
    const waitTopic = waitTopicOf(topic)
    const [ends, waitEnds] = [yield* endsOf(client, topic), yield* endsOf(client, waitTopic)]
    const [worked, moved] = [yield* shareOffsets(client, group), yield* groupOffsets(client, waitTopic)]
    for (const [partition, end] of ends.entries()) {
      const lag = worked.find((one) => one.topic === topic && one.partition === partition)?.lag ?? end
      backlog.push({ at: `${topic}-${partition}`, end, lag })
    }
    for (const [partition, end] of waitEnds.entries()) {
      const lag = Math.max(0, end - (moved.find((one) => one.partition === partition)?.offset ?? 0))
      if (partition !== CLOCK_PARTITION) backlog.push({ at: `${waitTopic}-${partition}`, end, lag })
    }
  }
  return backlog
})
