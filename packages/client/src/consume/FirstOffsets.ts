/** Finds where reading starts in a topic's partitions. */
import * as Effect from "effect/Effect"
import { EARLIEST, LATEST, type Query, readOffsets, START } from "../admin/LogOffsets.ts"
import type { ClientError } from "../connection/ClientError.ts"
import type { KafkaClient } from "../connection/KafkaClient.ts"
import { startsOfLast } from "./LastRecords.ts"

export type StartAt =
  | { readonly _tag: "Time"; readonly timestampMs: number }
  | { readonly _tag: "Offset"; readonly offset: number }
  /** A number of records before the end. */
  | { readonly _tag: "Last"; readonly count: number }

export interface Partitions {
  readonly topic: string
  readonly topicId: string
  readonly partitions: ReadonlyArray<number>
  /** Default: 1 (read_committed). */
  readonly isolationLevel?: number
  /** The end of each partition, if the caller knows it. */
  readonly ends?: ReadonlyArray<number> | undefined
}

/** Returns an offset for each partition, clamped to the offsets that are readable at the isolation level. */
export const firstOffsets = Effect.fnUntraced(function* (
  client: KafkaClient,
  { topic, topicId, partitions, isolationLevel = 1, ends: knownEnds }: Partitions,
  start: StartAt
): Effect.fn.Return<ReadonlyArray<number>, ClientError> {
  const places = partitions.map((partition) => ({ topic, partition }))
  const ask = (query: Query) =>
    Effect.map(readOffsets(client, places, { offset: query }), (all) => all.map(({ offset }) => offset))
  const lookUpEnds = knownEnds === undefined ? ask({ timestamp: LATEST, isolationLevel }) : Effect.succeed(knownEnds)
  if (start._tag === "Time") {
    const timestamp = start.timestampMs
    if (timestamp === EARLIEST || timestamp === LATEST) return yield* ask({ timestamp })
    // The ends come first, or a record that arrives between the two requests would be skipped.
    const ends = yield* lookUpEnds
    return (yield* ask({ timestamp })).map((found, at) => (found < 0 ? ends[at]! : found))
  }
  const [firsts, ends] = [yield* ask(START), yield* lookUpEnds]
  if (start._tag === "Offset") return firsts.map((first, at) => Math.min(ends[at]!, Math.max(first, start.offset)))
  const logs = places.map((place, at) => ({ ...place, topicId, from: firsts[at]!, end: ends[at]! }))
  return yield* startsOfLast(client, logs, start.count, isolationLevel)
})
