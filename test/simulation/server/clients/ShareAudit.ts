/** Accepts the records that a share group has left, and checks that every record is then accepted or a dead letter. */

import { EARLIEST, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { toGroup } from "@chronik-effect/core/protocol/codec/Destination.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { Effect } from "effect"
import { listOffset } from "../../../support/Offsets.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import { Violation } from "../../check/Checker.ts"
import { idOf, nameOf, type Place } from "./ClientWorld.ts"
import { openSession, sharePlaces } from "./ShareWorkers.ts"
import { DEAD_LETTERS, SHARE_GROUP, type ShareWorld } from "./ShareWorld.ts"

const AUDITOR = "auditor"
const AUDIT_MS = 15_000
const PAUSE_MS = 50

const readWhole = Effect.fnUntraced(function* (kafka: KafkaClient, { topic, partition }: Place) {
  const start = yield* listOffset(kafka, topic, partition, EARLIEST)
  const end = yield* listOffset(kafka, topic, partition, LATEST)
  return { start, records: yield* readPartition(kafka, topic, partition, start, end) }
})

/** Reports the dead letters to the history, and returns the offsets of their originals. */
export const readDeadLetters = Effect.fnUntraced(function* ({ history, cluster }: ShareWorld, kafka: KafkaClient) {
  const { records } = yield* readWhole(kafka, { topic: DEAD_LETTERS, partition: 0 })
  return records.map(({ headers, value }) => {
    const header = (name: string): string => idOf(headers.find(({ key }) => key === `__dlq.errors.${name}`)!.value)
    const place = nameOf({ topic: header("topic"), partition: Number(header("partition")) })
    const offset = Number(header("offset"))
    history.deadLettered(
      { place, offset, id: idOf(value), count: Number(header("delivery.count")) },
      cluster.kernel.nowMs()
    )
    return offset
  })
})

const acceptAvailable = Effect.fnUntraced(function* (shares: ShareWorld, kafka: KafkaClient) {
  yield* shares.heartbeat(kafka, AUDITOR, 0)
  for (const led of Map.groupBy(yield* sharePlaces(shares, kafka), ({ leaderId }) => leaderId).values()) {
    const session = yield* openSession(shares, kafka, AUDITOR, led)
    do yield* session.fetch(session.all("accept"))
    while (session.held.length > 0)
  }
}, Effect.scoped)

/** Returns why the group is not finished, or undefined if it is. */
const whyUnfinished = Effect.fnUntraced(function* (shares: ShareWorld, kafka: KafkaClient) {
  const { groups } = yield* kafka.at(toGroup(SHARE_GROUP), (connection) =>
    connection.request(DescribeShareGroupOffsetsApi, { groups: [{ groupId: SHARE_GROUP, topics: null }] })
  )
  const letters = yield* readDeadLetters(shares, kafka)
  for (const place of yield* sharePlaces(shares, kafka)) {
    const described = groups[0]!.topics.find(({ topicName }) => topicName === place.topic)
    const lag = described?.partitions.find(({ partitionIndex }) => partitionIndex === place.partition)?.lag
    if (lag !== 0) return `the lag of ${nameOf(place)} is ${lag}`
    const { start, records } = yield* readWhole(kafka, place)
    const left = shares.history.unfinished(
      nameOf(place),
      start,
      new Map(records.map(({ offset, value }) => [offset, idOf(value)]))
    )
    if (left.length > 0) return `${nameOf(place)} has no lag, but offsets ${left} are neither accepted nor dead letters`
  }
  if (letters.length > 0) shares.cluster.kernel.coverage.count("share.deadLetter", letters.length)
  return undefined
})

export const auditShares = Effect.fnUntraced(function* (
  shares: ShareWorld,
  kafka: KafkaClient,
  forMs: number = AUDIT_MS
) {
  const { nowMs } = shares.cluster.kernel
  const endMs = nowMs() + forMs
  for (;;) {
    const attempt = Effect.andThen(acceptAvailable(shares, kafka), whyUnfinished(shares, kafka))
    const problem = yield* Effect.catch(attempt, ({ message }) => Effect.succeed(message))
    if (problem === undefined) return
    if (nowMs() > endMs) throw new Violation("share-unfinished", problem)
    yield* Effect.sleep(PAUSE_MS)
  }
})
