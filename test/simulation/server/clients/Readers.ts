/** Consumers that follow one partition as it grows, or read everything. */

import { EARLIEST, LATEST } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { clientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { fetchOnce, recordsOf, visitBatches } from "@chronik-effect/client/consume/Fetch.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect } from "effect"
import { listOffset } from "../../../support/Offsets.ts"
import { atLeader } from "../../../support/OnePartition.ts"
import { readPartition } from "../../../support/ReadRecords.ts"
import type { SeenRecord } from "../RecordHistory.ts"
import { type ClientWorld, idOf, nameOf, type Place } from "./ClientWorld.ts"

const FETCH_BYTES = 32 * 1024
const FETCH_WAIT_MS = 100
const PAUSE_MS = 20

/**
 * Fetches from `offset`, reports the records to the history, and returns the next offset. Fails if `offset` is below
 * the log start.
 */
export const readOn = (world: ClientWorld, kafka: KafkaClient, place: Place, offset: number) =>
  atLeader(kafka, place.topic, place.partition, (connection) =>
    Effect.gen(function* () {
      const { topicId } = yield* kafka.topic(place.topic)
      const from = { ...place, topicId, offset, maxBytes: FETCH_BYTES, minBytes: 1, maxWaitMs: FETCH_WAIT_MS }
      const fetched = yield* fetchOnce(connection, from)
      const seen: Array<SeenRecord> = []
      const next = visitBatches(fetched, offset, (batch, pos) => {
        const reader = recordsOf(batch, pos)
        if (!("next" in reader)) return reader
        while (reader.next()) {
          if (reader.offset >= offset) seen.push({ id: idOf(reader.value()), offset: reader.offset })
        }
        return reader.malformed ? clientError("protocol", "a batch is malformed") : undefined
      })
      if (typeof next !== "number") return yield* Effect.die(next)
      world.records.read(nameOf(place), offset, next, seen)
      return next
    })
  )

/** Follows one partition. */
export const follower = (world: ClientWorld, random: Prng) =>
  Effect.gen(function* () {
    const kafka = yield* world.kafka()
    const place = random.pick(world.places)
    let offset = 0
    for (;;) {
      const read = yield* Effect.result(readOn(world, kafka, place, offset))
      if (read._tag === "Success") {
        offset = read.success
        continue
      }
      if (read.failure.code === ErrorCode.OFFSET_OUT_OF_RANGE) {
        const start = yield* Effect.result(listOffset(kafka, place.topic, place.partition, EARLIEST))
        if (start._tag === "Success") {
          world.records.begins(nameOf(place), start.success)
          world.say(() => `${nameOf(place)} starts at ${start.success}, but ${offset} was requested`)
          offset = Math.max(offset, start.success)
        }
      }
      yield* Effect.sleep(PAUSE_MS)
    }
  })

/** Reads and checks all records after the cluster has converged. */
export const readAll = (world: ClientWorld) =>
  Effect.gen(function* () {
    const kafka = yield* world.kafka(10_000)
    for (const place of world.places) {
      const { topic, partition } = place
      const start = yield* listOffset(kafka, topic, partition, EARLIEST)
      const end = yield* listOffset(kafka, topic, partition, LATEST)
      const records = yield* readPartition(kafka, topic, partition, start, end)
      const seen = records.map(({ offset, value }) => ({ id: idOf(value), offset }))
      world.records.begins(nameOf(place), start)
      world.records.read(nameOf(place), start, end, seen)
      world.records.ends(nameOf(place), start, end)
    }
  })
