/** Producers that report their sends and acknowledgements to the history. */

import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import {
  type Acks,
  type Appended,
  initProducerId,
  type ProducerIdentity,
  produceLane
} from "@chronik-effect/client/produce/Produce.ts"
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import { Effect } from "effect"
import { atLeader } from "../../../support/OnePartition.ts"
import { exponential } from "../../kernel/Draw.ts"
import { type ClientWorld, nameOf, type Place } from "./ClientWorld.ts"

/** As many as Kafka allows an idempotent producer. */
const IN_FLIGHT_MAX = 5

interface Pending {
  readonly ids: ReadonlyArray<string>
  readonly bytes: Uint8Array
}

const rangeOf = (ids: ReadonlyArray<string>): string => (ids.length === 1 ? ids[0]! : `${ids[0]}-${ids.at(-1)}`)

const sendTo = (world: ClientWorld, kafka: KafkaClient, place: Place, acks: Acks, batches: ReadonlyArray<Pending>) =>
  atLeader(kafka, place.topic, place.partition, (connection) =>
    Effect.gen(function* () {
      const { topicId } = yield* kafka.topic(place.topic)
      const lane = yield* produceLane(connection, { ...place, topicId }, acks, world.options.produceTimeoutMs)
      const all = batches.map(({ bytes }) => Effect.result(lane.produce(bytes)))
      return yield* Effect.all(all, { concurrency: "unbounded" })
    })
  )

/**
 * An idempotent producer with several batches in flight. It retries them in order with the same sequence numbers until
 * all are acknowledged or it gives up, and then restarts with a new producer id.
 */
export const idempotent = (world: ClientWorld, random: Prng) =>
  Effect.gen(function* () {
    const { produceEveryMs } = world.options
    const kafka = yield* world.kafka()
    for (;;) {
      const made = yield* Effect.result(initProducerId(kafka))
      if (made._tag === "Success") yield* numbered(world, random, kafka, made.success)
      yield* Effect.sleep(exponential(random, produceEveryMs))
    }
  })

/** Produces with one producer id until it gives up on a batch. */
const numbered = Effect.fnUntraced(function* (
  world: ClientWorld,
  random: Prng,
  kafka: KafkaClient,
  identity: ProducerIdentity
) {
  const next = new Map<string, number>()
  const last = new Map<string, string>()
  /**
   * The partitions whose broker knows this producer id. Elsewhere the broker accepts any sequence number as the first.
   */
  const known = new Set<string>()
  for (;;) {
    yield* Effect.sleep(exponential(random, world.options.produceEveryMs))
    const place = random.pick(world.places)
    const name = nameOf(place)
    let pending: ReadonlyArray<Pending> = Array.from(
      { length: known.has(name) ? random.between(1, IN_FLIGHT_MAX) : 1 },
      () => {
        const { ids, records } = world.batch(random)
        const baseSequence = next.get(name) ?? 0
        next.set(name, baseSequence + ids.length)
        world.records.send(name, ids, last.get(name) ?? "first")
        last.set(name, ids.at(-1)!)
        return { ids, bytes: buildBatch(records, { ...identity, baseSequence }) }
      }
    )
    world.say(() => `p${identity.producerId} ${pending.map(({ ids }) => rangeOf(ids)).join(" ")} → ${name}`)
    for (let tries = 0; pending.length > 0; tries++) {
      if (tries > 0) world.cover("client.sent again")
      const responses = yield* Effect.result(sendTo(world, kafka, place, -1, pending))
      const left = responses._tag === "Success" ? acknowledge(world, place, pending, responses.success) : pending
      if (left === undefined || (left.length > 0 && tries > random.between(2, 8))) {
        world.say(() => `p${identity.producerId} gives up`)
        return
      }
      pending = left
      if (pending.length === 0) break
      yield* Effect.sleep(exponential(random, world.options.retryMs))
      // The leader may have moved.
      yield* Effect.ignore(kafka.topic(place.topic, true))
    }
    known.add(name)
  }
})

/**
 * Returns the batches that are still unacknowledged, or undefined if the broker rejects these sequence numbers for
 * good.
 */
const acknowledge = (
  world: ClientWorld,
  place: Place,
  pending: ReadonlyArray<Pending>,
  responses: ReadonlyArray<
    | { readonly _tag: "Success"; readonly success: Appended }
    | { readonly _tag: "Failure"; readonly failure: ClientError }
  >
): ReadonlyArray<Pending> | undefined => {
  let rejected = false
  const left = pending.filter(({ ids }, i) => {
    const response = responses[i]!
    if (response._tag === "Failure") {
      world.say(() => `${rangeOf(ids)}: ${response.failure.message}`)
      rejected ||= !response.failure.retriable && i === 0
      return true
    }
    world.records.acknowledge(nameOf(place), response.success.baseOffset, ids)
    world.say(() => `${rangeOf(ids)} acknowledged at ${response.success.baseOffset}`)
    return false
  })
  return rejected ? undefined : left
}

/**
 * A non-idempotent producer. Each attempt is a new batch, because a retry without a sequence number may legitimately be
 * duplicated.
 */
export const plain = (world: ClientWorld, random: Prng, acks: Acks) =>
  Effect.gen(function* () {
    const { produceEveryMs } = world.options
    const kafka = yield* world.kafka()
    for (;;) {
      yield* Effect.sleep(exponential(random, produceEveryMs))
      const place = random.pick(world.places)
      const { ids, records } = world.batch(random)
      world.records.send(nameOf(place), ids)
      world.say(() => `${rangeOf(ids)} → ${nameOf(place)} acks=${acks}`)
      const sent = yield* Effect.result(attempt(world, kafka, place, acks, { ids, bytes: buildBatch(records) }))
      if (sent._tag === "Failure" || acks !== -1) continue
      world.records.acknowledge(nameOf(place), sent.success.baseOffset, ids)
      world.say(() => `${rangeOf(ids)} acknowledged at ${sent.success.baseOffset}`)
    }
  })

const attempt = Effect.fnUntraced(function* (
  world: ClientWorld,
  kafka: KafkaClient,
  place: Place,
  acks: Acks,
  batch: Pending
) {
  // `atLeader` retries failures, so the failure is returned as a value to prevent a retry.
  const [response] = yield* sendTo(world, kafka, place, acks, [batch])
  if (response!._tag === "Success") return response!.success
  // The leader may have moved.
  yield* Effect.ignore(kafka.topic(place.topic, true))
  return yield* response!.failure
})
