/**
 * Finds the offsets that a read_committed reader cannot see. Such a reader stops at the first open transaction of a
 * partition, although the records after it may have been acknowledged.
 */
import { type Finding, findingOf, type Sentences } from "@chronik-effect/core/model/Reason.ts"
import { plural } from "@chronik-effect/core/text/Plural.ts"
import * as Effect from "effect/Effect"
import type { TopicPartition } from "../admin/GroupAdmin.ts"
import { boundsAt, everyBound } from "../admin/LogBounds.ts"
import { END, LATEST, readOffsets, STABLE } from "../admin/LogOffsets.ts"
import { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"

const READ_UNCOMMITTED = 0

export type OpenTransactionReason = {
  readonly _tag: "open-transaction"
  readonly topic: string
  readonly partition: number
  /** The transaction's first offset. */
  readonly offset: number
  /** The number of offsets from there to the end of the log. */
  readonly hiddenOffsets: number
}

type Findings = ReadonlyArray<Finding<OpenTransactionReason>>

const SENTENCES: Sentences<OpenTransactionReason> = {
  "open-transaction": ({ topic, partition, offset, hiddenOffsets }) =>
    `An open transaction hides ${plural(hiddenOffsets, "offset")} of ${topic}-${partition}, from offset ${offset} on, ` +
    "until it ends."
}

/** Returns one finding or none. The high watermark must not be newer than the last stable offset. */
export function openTransactionAt(
  { topic, partition }: TopicPartition,
  offset: number,
  highWatermark: number
): Findings {
  const hiddenOffsets = highWatermark - offset
  if (hiddenOffsets <= 0) return []
  return [findingOf("unknown", SENTENCES, { _tag: "open-transaction", topic, partition, offset, hiddenOffsets })]
}

type Ends = ReadonlyArray<readonly [partition: number, end: number]>

/**
 * Reads the high watermarks, and returns a function that compares them with a reader's ends. The reader must look up
 * its ends afterward, or newly appended records would count as hidden.
 */
export const watchOpenTransactions = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string,
  partitions: ReadonlyArray<number>
): Effect.fn.Return<(ends: Ends) => Effect.Effect<Findings, ClientError>, ClientError> {
  const watermarks = yield* boundsAt(client, topic, partitions, LATEST, READ_UNCOMMITTED)
  return Effect.fnUntraced(function* (ends: Ends) {
    // The reader has their ends, so these partitions have found a leader since.
    const late = ends.flatMap(([partition]) =>
      watermarks.get(partition) instanceof ClientError ? { topic, partition } : []
    )
    const highs = yield* readOffsets(client, late, { high: END })
    const stables = yield* readOffsets(client, late, { stable: STABLE })
    const again = new Map(
      late.map((place, at) => [place.partition, openTransactionAt(place, stables[at]!.stable, highs[at]!.high)])
    )
    return ends.flatMap(([partition, end]) => {
      const high = watermarks.get(partition)
      if (high === undefined || high instanceof ClientError) return again.get(partition) ?? []
      return openTransactionAt({ topic, partition }, end, high.offset)
    })
  })
})

/** For a reader that does not look up its ends. */
export const openTransactionsIn = Effect.fnUntraced(function* (
  client: KafkaClient,
  topic: string
): Effect.fn.Return<Findings, ClientError> {
  const partitions = (yield* client.placement(topic)).partitions.map(({ partitionIndex }) => partitionIndex)
  const hiddenBeyond = yield* watchOpenTransactions(client, topic, partitions)
  const ends = yield* everyBound(client, topic, boundsAt(client, topic, partitions, LATEST))
  return yield* hiddenBeyond(Array.from(ends, ([partition, { offset }]) => [partition, offset]))
})
