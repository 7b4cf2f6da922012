/** Computes the total lag of many consumer groups. One request reads the ends of many partitions. */

import { groupOffsets, type TopicPartition } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { offsetsAt } from "@chronik-effect/plans/engine/Logs.ts"
import { pace } from "@chronik-effect/platform/runtime/Slices.ts"
import { Array as Arrays, Effect } from "effect"

/** Bounds the offsets in memory, and the time between reading an offset and its partition's end. */
const GROUPS_PER_ROUND = 100
const CONCURRENT = { concurrency: 16 }

interface Lag {
  readonly lag: number
  readonly isLagPartial?: boolean
}

const keyOf = ({ topic, partition }: TopicPartition): string => `${topic} ${partition}`

/** Leaves out the partitions without a leader. */
const endsOf = Effect.fnUntraced(function* (client: KafkaClient, places: ReadonlyMap<string, TopicPartition>) {
  const names = [...new Set(Array.from(places.values(), ({ topic }) => topic))]
  const { topics } = yield* client.atAny(() => client.metadata(names))
  const led = topics.flatMap(({ name, partitions }) =>
    partitions
      .filter(({ leaderId }) => leaderId >= 0)
      .flatMap(({ partitionIndex }) => places.get(`${name} ${partitionIndex}`) ?? [])
  )
  const ends = yield* offsetsAt(client, led, LATEST)
  return new Map(Arrays.zip(led.map(keyOf), ends))
})

/** With a topic, counts only the lag in that topic. */
export const groupLags = Effect.fnUntraced(function* (
  client: KafkaClient,
  groups: ReadonlyArray<string>,
  topic: string | undefined
): Effect.fn.Return<ReadonlyMap<string, Lag>, ClientError> {
  const lags = new Map<string, Lag>()
  for (const round of Arrays.chunksOf(groups, GROUPS_PER_ROUND)) {
    const places = new Map<string, TopicPartition>()
    const read = Effect.fnUntraced(function* (group: string) {
      yield* pace
      const offsets = (yield* groupOffsets(client, group)).filter((one) => topic === undefined || one.topic === topic)
      for (const one of offsets) places.set(keyOf(one), one)
      return { group, offsets }
    })
    // The commits are read first, so that they cannot overtake the ends.
    const committed = yield* Effect.forEach(round, read, CONCURRENT)
    const ends = yield* endsOf(client, places)
    for (const { group, offsets } of committed) {
      const lag = offsets.reduce((sum, one) => sum + (ends.get(keyOf(one)) ?? one.offset) - one.offset, 0)
      lags.set(group, offsets.every((one) => ends.has(keyOf(one))) ? { lag } : { lag, isLagPartial: true })
      yield* pace
    }
  }
  return lags
})
