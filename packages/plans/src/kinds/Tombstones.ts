/**
 * Makes a tombstone erase its key. Compaction works within one partition, clients hash keys differently, and new
 * partitions move keys. In a compacted topic, a tombstone that names no partition therefore goes to all of them.
 */

import { boundsAt, everyBound } from "@chronik-effect/client/admin/LogBounds.ts"
import { LATEST } from "@chronik-effect/client/admin/LogOffsets.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { partitionOfKey } from "@chronik-effect/core/record/Partitioner.ts"
import * as Effect from "effect/Effect"
import * as Result from "effect/Result"
import type { WriteTarget, Written } from "./WriteTarget.ts"

const READ_UNCOMMITTED = 0
/** Bounds the memory of a write, because its copies number keys times partitions. */
const COPIES_MAX = 20_000

const isUnplacedTombstone = ({ key, value, partition }: Written): boolean => !!key && !value && partition === undefined

/** A topic whose policy is unknown may be compacted. */
export const mayCompact = ({ rules }: WriteTarget): Effect.Effect<boolean> =>
  Effect.map(rules, Result.match({ onSuccess: ({ compacts }) => compacts, onFailure: () => true }))

/** Returns the record for partition `first`, and then one for each other partition. */
export const inEveryPartition = <R extends Written>(record: R, first: number, partitions: number): ReadonlyArray<R> =>
  Array.from({ length: partitions }, (_, at) => ({ ...record, partition: (first + at) % partitions }))

function* slicesOf<R extends Written>(
  records: ReadonlyArray<R>,
  hashed: number,
  partitions: number
): Generator<ReadonlyArray<R>> {
  let slice: Array<R> = []
  for (const record of records) {
    if (slice.length >= COPIES_MAX) {
      yield slice
      slice = []
    }
    if (!isUnplacedTombstone(record)) slice.push(record)
    else for (const copy of inEveryPartition(record, partitionOfKey(record.key!, hashed), partitions)) slice.push(copy)
  }
  yield slice
}

/** Returns the records in slices, which must be written in order. */
export type SpreadTombstones = <R extends Written>(
  records: ReadonlyArray<R>
) => Effect.Effect<Iterable<ReadonlyArray<R>>, ClientError>

/**
 * Returns a function that adds the copies of tombstones to the next records of a write. The earlier ones must be written.
 *
 * It adds none while the write has itself hashed all keys in the topic, as in a copy to a new topic. A reader of all
 * partitions could otherwise meet a tombstone after the key's later value.
 */
export function makeSpreadTombstones(client: KafkaClient, target: WriteTarget): SpreadTombstones {
  const { topic } = target
  let sent = 0
  let hasOtherKeys = false
  return Effect.fnUntraced(function* <R extends Written>(records: ReadonlyArray<R>) {
    if (target.partition !== undefined) return [records]
    const before = sent
    sent += records.length
    hasOtherKeys ||= records.some(({ partition }) => partition !== undefined)
    if (!records.some(isUnplacedTombstone)) return [records]
    const { partitions } = yield* client.placement(topic, true)
    if (partitions.length === 1 || !(yield* mayCompact(target))) return [records]
    if (!hasOtherKeys) {
      const ends = yield* everyBound(
        client,
        topic,
        boundsAt(client, topic, [...partitions.keys()], LATEST, READ_UNCOMMITTED)
      )
      hasOtherKeys = ends.values().reduce((sum, { offset }) => sum + offset, 0) !== before
    }
    if (!hasOtherKeys) return [records]
    return slicesOf(records, target.partitions, partitions.length)
  })
}
