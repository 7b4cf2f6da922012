/**
 * The connection of `--shared-producer` to one broker. The records that arrive in one event-loop tick share a request,
 * with one batch per partition. No record waits for a timer.
 *
 * The client's `BatchingProducer` does not suit a benchmark: its retries hide errors. Nothing is retried here.
 */
import { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { Connection } from "@chronik-effect/client/connection/Connection.ts"
import { appendedOf, decodeProduced, type ProducerIdentity } from "@chronik-effect/client/produce/Produce.ts"
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { encodeRequestFrame } from "@chronik-effect/core/protocol/Frame.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { BatchBuilder } from "@chronik-effect/core/record/BatchBuilder.ts"
import { incrementSequence, RECORDS_AT, recordsCount } from "@chronik-effect/core/record/RecordBatch.ts"
import { RecordReader } from "@chronik-effect/core/record/Records.ts"
import { compress } from "@chronik-effect/platform/compression/Compression.ts"
import type { Plan } from "./Plan.ts"

export interface Receipt {
  readonly baseOffset: number
  /** If records share a request, the first acknowledged one counts it, and the others have 0. Default: 1. */
  readonly requests?: number
  /** If records share a batch, the first one counts its bytes. Default: the size of the sender's batch. */
  readonly bytes?: number
}

/** Takes the batches of one lane, and calls exactly one of the callbacks for each. */
export interface Sink {
  readonly connection: Connection
  send(batch: Uint8Array, appended: (receipt: Receipt) => void, failed: (error: ClientError) => void): void
}

export interface SharedOptions extends Pick<Plan, "acks" | "codec"> {
  readonly topic: string
  readonly topicId: string
  readonly timeoutMs: number
  readonly identity: ProducerIdentity | undefined
}

interface Waiting {
  readonly partition: number
  readonly timestamp: number
  readonly content: Uint8Array
  readonly appended: (receipt: Receipt) => void
  readonly failed: (error: ClientError) => void
}

/** These limits are the defaults of Kafka's Java producer. A larger record gets a batch or a request of its own. */
const BATCH_BYTES_MAX = 16 * 1024
const REQUEST_BYTES_MAX = 1024 * 1024
const IN_FLIGHT_MAX = 5
/** The most that a record's length, attributes, timestamp and offset add to its content in such a batch. */
const RECORD_OVERHEAD_BYTES = 16

export class SharedProducer {
  private readonly connection: Connection
  private readonly version: number
  private readonly options: SharedOptions
  /** The load generator limits the number of records that have no response yet. */
  private readonly waiting: Array<Waiting> = []
  private readonly nextSequences = new Map<number, number>()
  private readonly builder = new BatchBuilder()
  private inFlight = 0
  private isScheduled = false

  constructor(connection: Connection, version: number, options: SharedOptions) {
    this.connection = connection
    this.version = version
    this.options = options
  }

  /** Returns a sink for uncompressed batches of one record. It ignores their checksums. */
  sinkOf(partition: number): Sink {
    return {
      connection: this.connection,
      send: (batch, appended, failed) => {
        const reader = new RecordReader(batch, 0, batch, RECORDS_AT, batch.length)
        assert(reader.next() && recordsCount(batch, 0) === 1, "a sender must pass one record at a time")
        this.waiting.push({ partition, timestamp: reader.timestamp, content: reader.content(), appended, failed })
        this.schedule()
      }
    }
  }

  private schedule(): void {
    if (this.isScheduled) return
    this.isScheduled = true
    setImmediate(() => {
      this.isScheduled = false
      while (this.waiting.length > 0 && this.inFlight < IN_FLIGHT_MAX) this.send(this.takeRequest())
    })
  }

  /** Takes the oldest records, until one does not fit into its batch or into the request. */
  private takeRequest(): ReadonlyArray<Waiting> {
    const batchBytes = new Map<number, number>()
    let requestBytes = 0
    let count = 0
    for (const { partition, content } of this.waiting) {
      const used = batchBytes.get(partition) ?? 0
      const added = content.length + RECORD_OVERHEAD_BYTES + (used === 0 ? RECORDS_AT : 0)
      requestBytes += added
      if ((used > 0 && used + added > BATCH_BYTES_MAX) || (count > 0 && requestBytes > REQUEST_BYTES_MAX)) break
      batchBytes.set(partition, used + added)
      count++
    }
    return this.waiting.splice(0, count)
  }

  private build(partition: number, records: ReadonlyArray<Waiting>): Uint8Array {
    const { codec, identity } = this.options
    const baseSequence = this.nextSequences.get(partition) ?? 0
    this.nextSequences.set(partition, incrementSequence(baseSequence, records.length))
    this.builder.reset()
    for (const { timestamp, content } of records) this.builder.appendEncoded(timestamp, content)
    return this.builder.finish({ codec, compress, ...(identity && { ...identity, baseSequence }) })
  }

  private send(taken: ReadonlyArray<Waiting>): void {
    const { connection, version } = this
    const { topic, topicId, acks, timeoutMs } = this.options
    const groups = Map.groupBy(taken, ({ partition }) => partition)
    const partitionData = Array.from(groups, ([index, group]) => ({ index, records: this.build(index, group) }))
    const request = { acks, timeoutMs, topicData: [{ name: topic, topicId, partitionData }] }
    const id = connection.allocateCorrelationId()
    this.inFlight++
    connection.submit(encodeRequestFrame(ProduceApi, version, id, connection.clientId, request), id, timeoutMs, {
      received: (bytes, start, end) => {
        this.inFlight--
        this.schedule()
        const entries = decodeProduced(version, bytes, start, end)
        if (entries instanceof ClientError) return failAll(taken, entries)
        // Kafka does not keep the order of the partitions.
        const byPartition = new Map(entries.map((entry) => [entry.index, entry]))
        let requests = 1
        for (const { index, records } of partitionData) {
          const result = appendedOf(byPartition.get(index), topic, index)
          if (result instanceof ClientError) {
            failAll(groups.get(index)!, result)
            continue
          }
          for (const [i, { appended }] of groups.get(index)!.entries()) {
            appended({ baseOffset: result.baseOffset + i, requests, bytes: i === 0 ? records.length : 0 })
            requests = 0
          }
        }
      },
      failed: (error) => {
        this.inFlight--
        // The connection is closed. The waiting records fail now, because the run may end in this tick.
        failAll(taken.concat(this.waiting.splice(0)), error)
      }
    })
  }
}

function failAll(records: ReadonlyArray<Waiting>, error: ClientError): void {
  for (const { failed } of records) failed(error)
}
