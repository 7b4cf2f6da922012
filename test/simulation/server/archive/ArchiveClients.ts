/** The clients that a run with an archive adds. `WrittenLogs` sees what they write, so they keep no history. */

import { createTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { brokerError, type ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { OffsetCommitApi } from "@chronik-effect/core/protocol/messages/08_OffsetCommit.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Clock, Effect, type Scope } from "effect"
import { makeProducer } from "../../../support/Producer.ts"
import { exponential } from "../../kernel/Draw.ts"
import type { ClientWorld } from "../clients/ClientWorld.ts"
import { Writer } from "../scenes/Writer.ts"

export const TABLE = "table"
/** Compacts and removes tombstones within a fraction of a second. */
export const TABLE_CONFIGS: ReadonlyMap<string, string> = new Map([
  ["cleanup.policy", "compact"],
  ["delete.retention.ms", "50"],
  ["segment.ms", "50"],
  ["min.cleanable.dirty.ratio", "0"]
])
const KEYS = 12
const BY_NAME_MAX = 9

export const recordOf = (key: string, value: string | null): RecordInput => ({
  key: Buffer.from(key),
  value: value === null ? null : Buffer.from(value)
})

/** Appends a record to partition 0, and returns the offset after it. */
export const put = Effect.fnUntraced(function* (
  kafka: KafkaClient,
  topic: string,
  record: RecordInput
): Effect.fn.Return<number, ClientError> {
  const producer = yield* makeProducer(kafka)
  return (yield* producer.send(topic, 0, [{ ...record, timestamp: yield* Clock.currentTimeMillis }])).baseOffset + 1
})

export const commit = (
  kafka: KafkaClient,
  groupId: string,
  name: string,
  committedOffset: number
): Effect.Effect<void, ClientError> =>
  kafka.at(toGroup(groupId), (connection) => {
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: "" }] }]
    return Effect.flatMap(connection.requestIn(OffsetCommitApi, BY_NAME_MAX, { groupId, topics }), (response) => {
      const { errorCode } = response.topics[0]!.partitions[0]!
      return errorCode === ErrorCode.NONE ? Effect.void : brokerError(errorCode, "OffsetCommit")
    })
  })

/** Sets and deletes keys, also in transactions, and commits the log's end as soon as it knows it. */
export const tableWriter = Effect.fnUntraced(function* (
  world: ClientWorld,
  random: Prng
): Effect.fn.Return<never, ClientError, Scope.Scope> {
  const { replicationFactor, produceEveryMs, retryMs, tellers } = world.options
  const kafka = yield* world.kafka()
  let values = 0
  const next = (): RecordInput =>
    recordOf(`k${random.below(KEYS)}`, random.chance(0.4) ? null : `v${values++} ${"x".repeat(random.below(400))}`)
  const life = Effect.gen(function* () {
    if (values === 0)
      yield* Effect.ignore(
        createTopic(kafka, { name: TABLE, partitions: 1, replicationFactor, configs: TABLE_CONFIGS })
      )
    yield* kafka.topic(TABLE, true)
    const writer = new Writer(TABLE, random.pick([1, 2] as const))
    if (tellers > 0) yield* writer.initialize(kafka, 500)
    for (;;) {
      yield* Effect.sleep(exponential(random, produceEveryMs))
      const isInTransaction = tellers > 0 && random.chance(0.3)
      if (isInTransaction) yield* writer.send(kafka, TABLE, next())
      yield* commit(kafka, TABLE, TABLE, yield* put(kafka, TABLE, next()))
      if (isInTransaction) yield* writer.end(kafka, random.chance(0.5))
    }
  })
  return yield* Effect.forever(Effect.andThen(Effect.ignore(life), Effect.sleep(retryMs)))
})
