/** Reads the offsets that a reset copies from another group. */

import { describeGroup, type TopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { storedOffsets } from "@chronik-effect/client/admin/GroupPositions.ts"
import { findTopics } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { type ClientError, clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { withoutRetryTopics } from "@chronik-effect/client/jobs/GroupTopics.ts"
import type { Finding } from "@chronik-effect/core/model/Reason.ts"
import * as Effect from "effect/Effect"
import { keyOf, requirePartitions } from "../engine/Logs.ts"
import { type ChangeOf, listed, noticesFrom, warningsFrom } from "../engine/Plan.ts"
import { GROUP_SENTENCES } from "./GroupWarnings.ts"

export interface CopiedOffsets {
  readonly to: { readonly offsets: ReadonlyArray<TopicPartition & { readonly offset: number }> }
  /** Why the copy may not continue exactly where its source has stopped. */
  readonly findings: ReadonlyArray<Finding>
}

/** Returns the offsets of `group` in `topics`, by default in all its topics. Fails if there is none to copy. */
export const copiedOffsets = Effect.fnUntraced(function* (
  client: KafkaClient,
  group: string,
  topics: ChangeOf<"resetGroup">["topics"]
): Effect.fn.Return<CopiedOffsets, ClientError> {
  const { type, members } = yield* describeGroup(client, group)
  const isShare = type === "share"
  const stored = yield* storedOffsets(client, { groupId: group, isShare })
  const own = withoutRetryTopics(group, [...new Set(stored.map(({ topic }) => topic))])
  const wanted = new Map<string, TopicPartition>()
  const scopes = topics ?? own.map((topic) => ({ topic, partitions: undefined }))
  const metadata = yield* findTopics(
    client,
    scopes.map(({ topic }) => topic)
  )
  for (const { topic, partitions } of scopes) {
    const found = metadata.get(topic)!
    if (partitions !== undefined) yield* requirePartitions(found, partitions)
    for (const partition of partitions ?? found.partitions.map(({ partitionIndex }) => partitionIndex))
      wanted.set(keyOf({ topic, partition }), { topic, partition })
  }
  const offsets = stored.filter((one) => wanted.has(keyOf(one)))
  if (offsets.length === 0) {
    const where = topics === undefined ? "" : ` in ${listed([...wanted.keys()])}`
    return yield* clientError("unsupported", `Group ${group} has no offsets to copy${where}.`)
  }
  for (const one of offsets) wanted.delete(keyOf(one))
  return {
    to: { offsets },
    findings: [
      ...warningsFrom(GROUP_SENTENCES, [
        members.length > 0 && { _tag: "source-active", group, members: members.length }
      ]),
      ...noticesFrom(GROUP_SENTENCES, [
        isShare && { _tag: "source-is-share-group", group },
        wanted.size > 0 && { _tag: "source-lacks-offsets", group, partitions: [...wanted.values()] }
      ])
    ]
  }
})
