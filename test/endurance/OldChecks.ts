/** Compares what a cluster serves with an old log. Each function returns the first difference, or undefined. */

import { brokerError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { OffsetForLeaderEpochApi } from "@chronik-effect/core/protocol/messages/23_OffsetForLeaderEpoch.ts"
import { Effect } from "effect"
import { atLeader } from "../support/OnePartition.ts"
import { readPartition } from "../support/ReadRecords.ts"
import type { OldLog } from "./OldLogs.ts"

/** A record may be missing only if a later one has its key. */
export const differenceInRecords = Effect.fnUntraced(function* (client: KafkaClient, log: OldLog) {
  const { topic, partition, records, epochEnds } = log
  const read = yield* readPartition(client, topic, partition, 0, epochEnds.at(-1)!)
  const offsets = new Set(read.map(({ offset }) => offset))
  const latest = new Map(records.map(({ key, offset }) => [key, offset]))
  const due = records.filter(({ key, offset }) => offsets.has(offset) || latest.get(key) === offset)
  const [found, expected] = [read, due].map((list) =>
    list.map(({ offset, timestamp, key, value }) => `${offset} ${timestamp} ${textOf(key)}=${textOf(value)}`)
  ) as [Array<string>, Array<string>]
  const at = [...expected, undefined].findIndex((line, i) => line !== found[i])
  return at < 0 ? undefined : `${topic}-${partition} has the record ${found[at]} instead of ${expected[at]}`
})

const textOf = (field: Uint8Array | string | null): string | null =>
  field instanceof Uint8Array ? Buffer.from(field).toString() : field

/** Asks for every epoch up to that of the last record, because a standalone node does not store empty epochs. */
const differenceInEpochs = (client: KafkaClient, { topic, partition, records, epochEnds }: OldLog) =>
  atLeader(
    client,
    topic,
    partition,
    Effect.fnUntraced(function* (connection) {
      const ends = epochEnds.slice(0, records.at(-1)!.epoch + 1)
      const partitions = ends.map((_, leaderEpoch) => ({ partition, leaderEpoch }))
      const { topics } = yield* connection.request(OffsetForLeaderEpochApi, { topics: [{ topic, partitions }] })
      for (const [epoch, end] of ends.entries()) {
        const { errorCode, endOffset } = topics[0]!.partitions[epoch]!
        if (errorCode !== 0) return yield* brokerError(errorCode, "OffsetForLeaderEpoch")
        if (endOffset !== end) return `epoch ${epoch} of ${topic}-${partition} ends at ${endOffset} instead of ${end}`
      }
      return undefined
    })
  )

export const differenceFrom = Effect.fnUntraced(function* (client: KafkaClient, log: OldLog) {
  return (yield* differenceInRecords(client, log)) ?? (yield* differenceInEpochs(client, log))
})
