/**
 * Reads with read_committed semantics. A record reader stops at the last stable offset and skips aborted transactions.
 * An offset reader waits for open transactions.
 */

import { brokerError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { recordsOf } from "@chronik-effect/client/consume/Fetch.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { Effect } from "effect"
import { atLeader } from "../../../support/OnePartition.ts"
import { idOf, type Place } from "./ClientWorld.ts"

const FETCH_BYTES = 64 * 1024

/** Fetches once from `offset`. Returns the first word of each record, and the next offset to fetch. */
export const readCommitted = (kafka: KafkaClient, { topic, partition }: Place, offset: number) =>
  atLeader(kafka, topic, partition, (connection) =>
    Effect.gen(function* () {
      const { topicId } = yield* kafka.topic(topic)
      const from = { partition, fetchOffset: offset, partitionMaxBytes: FETCH_BYTES }
      const topics = [{ topic, topicId, partitions: [from] }]
      const request = { maxWaitMs: 100, minBytes: 1, maxBytes: FETCH_BYTES, isolationLevel: 1, topics }
      const found = (yield* connection.request(FetchApi, request, 100)).responses[0]?.partitions[0]
      const values: Array<string> = []
      if (found === undefined) return { values, next: offset }
      if (found.errorCode !== ErrorCode.NONE)
        return yield* brokerError(found.errorCode, `Reading partition ${partition}`)
      const bytes = found.records ?? new Uint8Array(0)
      const starts = [...(found.abortedTransactions ?? [])].sort((a, b) => a.firstOffset - b.firstOffset)
      const aborted = new Set<number>()
      let next = offset
      for (let at = 0; at + RecordBatch.HEADER_BYTES <= bytes.length; at += RecordBatch.sizeInBytes(bytes, at)) {
        if (at + RecordBatch.sizeInBytes(bytes, at) > bytes.length) break
        while (starts.length > 0 && starts[0]!.firstOffset <= RecordBatch.lastOffset(bytes, at)) {
          aborted.add(starts.shift()!.producerId)
        }
        const producer = RecordBatch.producerId(bytes, at)
        if (RecordBatch.isControl(bytes, at)) aborted.delete(producer)
        else if (!aborted.has(producer)) {
          const reader = recordsOf(bytes, at)
          if (!("next" in reader)) return yield* reader
          while (reader.next()) if (reader.offset >= offset) values.push(idOf(reader.value()))
        }
        next = RecordBatch.endOffset(bytes, at)
      }
      return { values, next }
    })
  )

/** The last version that identifies topics by name. */
const BY_NAME_MAX = 9

/** Returns a group's committed offset for partition 0 of the topic according to this broker, or -1 if there is none. */
export const committedOffsetAt = (connection: Connection, groupId: string, topic: string) =>
  Effect.gen(function* () {
    const groups = [{ groupId, topics: [{ name: topic, partitionIndexes: [0] }] }]
    const response = yield* connection.requestIn(OffsetFetchApi, BY_NAME_MAX, { groups, requireStable: true })
    const group = response.groups[0]!
    if (group.errorCode !== ErrorCode.NONE) return yield* brokerError(group.errorCode, "The committed offset")
    const { errorCode, committedOffset } = group.topics[0]!.partitions[0]!
    return errorCode === ErrorCode.NONE ? committedOffset : yield* brokerError(errorCode, "The committed offset")
  })

export const committedOffset = (kafka: KafkaClient, groupId: string, topic: string) =>
  kafka.at(toGroup(groupId), (connection) => committedOffsetAt(connection, groupId, topic))
