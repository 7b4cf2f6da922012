/** A transactional producer that sends each request explicitly, with transactions v1 or v2 (KIP-890). */

import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { AddPartitionsToTxnApi } from "@chronik-effect/core/protocol/messages/24_AddPartitionsToTxn.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import * as RecordBatch from "@chronik-effect/core/record/RecordBatch.ts"
import { readAllRecords } from "@chronik-effect/core/record/Records.ts"
import { decompress } from "@chronik-effect/platform/compression/Compression.ts"
import type { Peer } from "./Peer.ts"
import { batchesIn, batchOf, fetchOne, produceRequest, type Topic } from "./Requests.ts"

/**
 * The Produce and EndTxn versions. A v1 producer adds partitions to the transaction explicitly, a v2 producer
 * implicitly.
 */
const VERSIONS = { 1: { produce: 11, end: 4 }, 2: { produce: 12, end: 5 } } as const

export class TransactionClient {
  readonly peer: Peer
  readonly transactionalId: string
  readonly generation: 1 | 2
  producerId = -1
  producerEpoch = -1
  readonly #sequences = new Map<string, number>()

  constructor(peer: Peer, transactionalId: string, generation: 1 | 2) {
    this.peer = peer
    this.transactionalId = transactionalId
    this.generation = generation
  }

  /** Initializes the producer id, and retries while the previous transaction is ending. */
  async initialize(transactionTimeoutMs = 60_000): Promise<ErrorCode> {
    await this.peer.call(FindCoordinatorApi, 3, { key: this.transactionalId, keyType: 1 })
    const { transactionalId } = this
    for (;;) {
      const response = await this.peer.call(InitProducerIdApi, 4, { transactionalId, transactionTimeoutMs })
      if (response.errorCode === ErrorCode.CONCURRENT_TRANSACTIONS) continue
      this.#goOn(response)
      return response.errorCode as ErrorCode
    }
  }

  #goOn({ producerId, producerEpoch }: { readonly producerId: number; readonly producerEpoch: number }): void {
    if (producerId === this.producerId && producerEpoch === this.producerEpoch) return
    this.producerId = producerId
    this.producerEpoch = producerEpoch
    this.#sequences.clear()
  }

  async add({ name }: Topic, partition = 0): Promise<ErrorCode> {
    for (;;) {
      const response = await this.peer.call(AddPartitionsToTxnApi, 3, {
        v3AndBelowTransactionalId: this.transactionalId,
        v3AndBelowProducerId: this.producerId,
        v3AndBelowProducerEpoch: this.producerEpoch,
        v3AndBelowTopics: [{ name, partitions: [partition] }]
      })
      const errorCode = response.resultsByTopicV3AndBelow[0]!.resultsByPartition[0]!.partitionErrorCode as ErrorCode
      if (errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) return errorCode
    }
  }

  async send(topic: Topic, value: string, partition = 0): Promise<ErrorCode> {
    const key = `${topic.name}-${partition}`
    const baseSequence = this.#sequences.get(key) ?? 0
    const { producerId, producerEpoch } = this
    const batch = batchOf([value], { producerId, producerEpoch, baseSequence, transactional: true })
    const request = { ...produceRequest(topic, batch, { partition }), transactionalId: this.transactionalId }
    const response = await this.peer.call(ProduceApi, VERSIONS[this.generation].produce, request)
    const errorCode = response.responses[0]!.partitionResponses[0]!.errorCode as ErrorCode
    if (errorCode === ErrorCode.NONE) this.#sequences.set(key, baseSequence + 1)
    return errorCode
  }

  /** Skips sequence numbers, so the next batch for the partition leaves a gap. */
  skip({ name }: Topic, count = 1, partition = 0): void {
    const key = `${name}-${partition}`
    this.#sequences.set(key, (this.#sequences.get(key) ?? 0) + count)
  }

  async end(committed: boolean): Promise<ErrorCode> {
    const { transactionalId, producerId, producerEpoch } = this
    const request = { transactionalId, producerId, producerEpoch, committed }
    const response = await this.peer.call(EndTxnApi, VERSIONS[this.generation].end, request)
    if (response.errorCode === ErrorCode.NONE && this.generation === 2) this.#goOn(response)
    return response.errorCode as ErrorCode
  }
}

/** Returns the values that a read_committed consumer sees in a partition. */
export const committedValues = async (peer: Peer, topic: Topic, partition = 0): Promise<ReadonlyArray<string>> => {
  const response = await fetchOne(peer, topic, { partition, isolationLevel: 1 })
  const starts = [...(response.abortedTransactions ?? [])].sort((a, b) => a.firstOffset - b.firstOffset)
  return valuesWithout(batchesIn(response), starts)
}

const valuesWithout = (
  batches: ReadonlyArray<Uint8Array>,
  starts: ReadonlyArray<{ readonly producerId: number; readonly firstOffset: number }>
): ReadonlyArray<string> => {
  const aborted = new Set<number>()
  const left = [...starts]
  const values: Array<string> = []
  for (const batch of batches) {
    while (left.length > 0 && left[0]!.firstOffset <= RecordBatch.lastOffset(batch, 0))
      aborted.add(left.shift()!.producerId)
    const producerId = RecordBatch.producerId(batch, 0)
    if (RecordBatch.isControl(batch, 0)) aborted.delete(producerId)
    else if (!aborted.has(producerId)) {
      for (const { value } of readAllRecords(batch, 0, decompress, batch.length) ?? [])
        values.push(Buffer.from(value ?? []).toString())
    }
  }
  return values
}
