/** Lets a test write its records as one batch, exactly as it gives them. */
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { BatchingProducer, type ProducerOptions } from "@chronik-effect/client/produce/BatchingProducer.ts"
import type { Appended } from "@chronik-effect/client/produce/Produce.ts"
import { sendAll } from "@chronik-effect/client/produce/SendAll.ts"
import type { RecordInput } from "@chronik-effect/core/record/BatchBuilder.ts"
import { NO_TIMESTAMP } from "@chronik-effect/core/record/RecordBatch.ts"
import * as Effect from "effect/Effect"
import * as Semaphore from "effect/Semaphore"

export interface Producer {
  /** Each call makes one batch. The batches of one partition are stored in the order of the calls. */
  readonly send: (
    topic: string,
    partition: number,
    records: ReadonlyArray<RecordInput>
  ) => Effect.Effect<Appended, ClientError>
}

const UNLIMITED = { batchBytesMax: Number.POSITIVE_INFINITY, recordBytesMax: Number.POSITIVE_INFINITY, splits: [] }

/** Without `idempotent`, the batches have no producer id. */
export const makeProducer = (
  client: KafkaClient,
  { idempotent = false, acks, codec }: Pick<ProducerOptions, "acks" | "codec" | "idempotent"> = {}
): Effect.Effect<Producer, ClientError> =>
  Effect.sync(() => {
    const options = { ...UNLIMITED, idempotent, acks, codec, reusesMetadata: true }
    const producer = new BatchingProducer(client, client.scope, options)
    const turns = new Map<string, Semaphore.Semaphore>()
    const send: Producer["send"] = (topic, partition, records) => {
      const first = records[0]?.timestamp ?? NO_TIMESTAMP
      const timed = records.map((record) => ({ ...record, timestamp: record.timestamp ?? first, partition }))
      const turn = turns.getOrInsertComputed(`${topic} ${partition}`, () => Semaphore.makeUnsafe(1))
      return Effect.map(turn.withPermit(sendAll(producer, topic, timed)), ([stored]) => ({
        partition,
        baseOffset: stored!.offset,
        logAppendTimeMs: stored!.appendTimeMs
      }))
    }
    return { send }
  })
