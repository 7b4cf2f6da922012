/**
 * Steps for transactions: v1 and v2 (KIP-890) producers, with old and new request versions, which usually follow the
 * protocol and sometimes break it.
 *
 * A transaction completes after the EndTxn response, when its markers are written. So the script waits until both
 * coordinators report it as complete before it sends anything that depends on it.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/codec/Message.ts"
import { ProduceApi } from "@chronik-effect/core/protocol/messages/00_Produce.ts"
import { FetchApi } from "@chronik-effect/core/protocol/messages/01_Fetch.ts"
import { ListOffsetsApi } from "@chronik-effect/core/protocol/messages/02_ListOffsets.ts"
import { OffsetFetchApi } from "@chronik-effect/core/protocol/messages/09_OffsetFetch.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { AddPartitionsToTxnApi } from "@chronik-effect/core/protocol/messages/24_AddPartitionsToTxn.ts"
import { AddOffsetsToTxnApi } from "@chronik-effect/core/protocol/messages/25_AddOffsetsToTxn.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { WriteTxnMarkersApi } from "@chronik-effect/core/protocol/messages/27_WriteTxnMarkers.ts"
import { TxnOffsetCommitApi } from "@chronik-effect/core/protocol/messages/28_TxnOffsetCommit.ts"
import { DescribeProducersApi } from "@chronik-effect/core/protocol/messages/61_DescribeProducers.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import { ListTransactionsApi } from "@chronik-effect/core/protocol/messages/66_ListTransactions.ts"
import { buildBatch } from "@chronik-effect/core/record/BatchBuilder.ts"
import type { ClusterModel, NamedTopic } from "../ClusterModel.ts"
import type { AskOptions, Run } from "../Run.ts"
import { defineStep, type Step } from "../Step.ts"

const PARTITIONS = 2
const TIMEOUT = { timeoutMs: 10_000 }
const CONCURRENT_TRANSACTIONS = 51
const ENDED = ["Empty", "CompleteCommit", "CompleteAbort"]
/**
 * The first versions for transactions v2 (KIP-890), in which partitions and groups are added implicitly and EndTxn
 * bumps the epoch.
 */
const SECOND = { produce: 12, offsets: 5, end: 5 }

type TransactionVersion = 1 | 2

/**
 * The nodes to send to in a cluster, written as in connection names: "2", or "2/3" if Kafka and chronik-effect use
 * different nodes.
 */
export interface Nodes {
  readonly transactions: string
  readonly group: string
  /** The leader of both partitions. */
  readonly leader: string
}

const ONE: Nodes = { transactions: "1", group: "1", leader: "1" }
const ASKED_OF_GROUP: ReadonlyArray<Api> = [TxnOffsetCommitApi, OffsetFetchApi]
const ASKED_OF_LEADER: ReadonlyArray<Api> = [
  ProduceApi,
  FetchApi,
  ListOffsetsApi,
  DescribeProducersApi,
  WriteTxnMarkersApi
]

export interface Names {
  readonly transactionalId: string
  readonly groupId: string
}

/** A transactional id and the state of its producer. */
export class TransactionalProducer {
  readonly run: Run
  readonly random: Prng
  readonly topic: NamedTopic
  readonly transactionalId: string
  readonly groupId: string
  readonly generation: TransactionVersion
  readonly nodes: Nodes
  producerId = -1
  producerEpoch = -1
  readonly sequences = [0, 0]
  /** False after the first differing response, because the brokers' logs and states may differ from then on. */
  isAlike = true

  constructor(run: Run, topic: NamedTopic, { transactionalId, groupId }: Names, nodes: Nodes = ONE) {
    this.run = run
    this.random = run.random
    this.topic = topic
    this.transactionalId = transactionalId
    this.groupId = groupId
    this.generation = run.random.pick([1, 2])
    this.nodes = nodes
  }

  #nodeFor(api: Api): string {
    if (ASKED_OF_GROUP.includes(api)) return this.nodes.group
    return ASKED_OF_LEADER.includes(api) ? this.nodes.leader : this.nodes.transactions
  }

  async ask<Req, Res>(api: Api<Req, Res>, value: Partially<Req>, options: AskOptions = {}): Promise<Res | undefined> {
    if (!this.isAlike) return undefined
    const { response, same } = await this.run.ask(api, value, { on: `main@${this.#nodeFor(api)}`, ...options })
    this.isAlike = same
    return response
  }

  versions(api: Api, second: number): { readonly from?: number; readonly to?: number } {
    if (this.generation === 2) return { from: second }
    return { to: Math.min(second - 1, this.run.offered.get(api.key)!.max) }
  }

  /** Returns the producer identity for a request, which is sometimes invalid. */
  producer(): { readonly transactionalId: string; readonly producerId: number; readonly producerEpoch: number } {
    const { random } = this
    const { transactionalId, producerId, producerEpoch } = this
    switch (random.below(40)) {
      case 0:
        return { transactionalId, producerId, producerEpoch: producerEpoch + 1 }
      case 1:
        return { transactionalId, producerId, producerEpoch: Math.max(0, producerEpoch - 1) }
      case 2:
        return { transactionalId, producerId: 900_001, producerEpoch }
      case 3:
        return { transactionalId: random.pick(["", "nobody"]), producerId, producerEpoch }
      default:
        return { transactionalId, producerId, producerEpoch }
    }
  }

  adoptEpoch({ producerId, producerEpoch }: { readonly producerId: number; readonly producerEpoch: number }): void {
    if (producerId === this.producerId && producerEpoch === this.producerEpoch) return
    this.producerId = producerId
    this.producerEpoch = producerEpoch
    this.sequences.fill(0)
  }

  /** Waits until the coordinator has completed the transaction. */
  async ended(): Promise<void> {
    if (!this.isAlike) return
    await this.run.waitUntil(
      `the transaction of ${this.transactionalId} has ended`,
      DescribeTransactionsApi,
      { transactionalIds: [this.transactionalId] },
      ({ transactionStates: [state] }) => state!.errorCode !== 0 || ENDED.includes(state!.transactionState),
      0,
      `settle@${this.nodes.transactions}`
    )
  }
}

const initialise = async (txnProducer: TransactionalProducer, resumes: boolean): Promise<void> => {
  if (resumes && !txnProducer.run.usesTransactionsV2) await abort(txnProducer)
  const { transactionalId, producerId, producerEpoch } = txnProducer
  const known = resumes ? { producerId, producerEpoch } : {}
  const request = { transactionalId, transactionTimeoutMs: 60_000, ...known }
  const from = resumes ? 3 : 0
  let response = await txnProducer.ask(InitProducerIdApi, request, { from })
  // The coordinator aborts an open transaction first, and the client retries.
  if (response?.errorCode === CONCURRENT_TRANSACTIONS) {
    await txnProducer.ended()
    response = await txnProducer.ask(InitProducerIdApi, request, { from })
  }
  if (response?.errorCode === 0) txnProducer.adoptEpoch(response)
}

type TransactionStep = (txnProducer: TransactionalProducer) => Promise<void>

const places = (txnProducer: TransactionalProducer) => {
  const { random } = txnProducer
  const name = random.chance(0.05) ? "unknown" : txnProducer.topic.name
  const partitions = random.chance(0.05) ? [0, 7] : random.pick([[0], [1], [0, 1]])
  return { name, partitions }
}

const addPartitions: TransactionStep = async (txnProducer) => {
  const { transactionalId, producerId, producerEpoch } = txnProducer.producer()
  const topics = [places(txnProducer)]
  const verifyOnly = txnProducer.random.chance(0.5)
  await txnProducer.ask(AddPartitionsToTxnApi, {
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: topics,
    transactions: [{ transactionalId, producerId, producerEpoch, verifyOnly, topics }]
  })
}

const produce: TransactionStep = async (txnProducer) => {
  const { random, run } = txnProducer
  const { transactionalId, producerId, producerEpoch } = txnProducer.producer()
  const index = random.below(PARTITIONS)
  const records = Array.from({ length: random.pick([1, 1, 3]) }, (_, at) => ({
    key: null,
    value: Buffer.from(`value ${at}`),
    timestamp: run.startedMs - 200_000_000 - at
  }))
  const baseSequence = txnProducer.sequences[index]! + (random.chance(0.03) ? 1 : 0)
  // The first batch is always transactional. Otherwise Kafka would keep waiting for a batch that it has rejected.
  const transactional = baseSequence === 0 || !random.chance(0.03)
  const batch = buildBatch(records, { producerId, producerEpoch, baseSequence, transactional })
  const { name, id } = txnProducer.topic
  const topicData = [{ name, topicId: id, partitionData: [{ index, records: batch }] }]
  const request = { transactionalId, acks: -1, ...TIMEOUT, topicData }
  const response = await txnProducer.ask(ProduceApi, request, {
    from: 3,
    ...txnProducer.versions(ProduceApi, SECOND.produce)
  })
  if (response?.responses[0]?.partitionResponses[0]?.errorCode === 0)
    txnProducer.sequences[index] = baseSequence + records.length
}

const addOffsets: TransactionStep = async (txnProducer) => {
  await txnProducer.ask(AddOffsetsToTxnApi, { ...txnProducer.producer(), groupId: txnProducer.groupId })
}

const commitOffsets: TransactionStep = async (txnProducer) => {
  const { random } = txnProducer
  const { name, partitions } = places(txnProducer)
  const offsets = partitions.map((partitionIndex) => ({
    partitionIndex,
    committedOffset: random.below(100),
    committedMetadata: "m"
  }))
  const member = random.chance(0.05) ? { memberId: "nobody", generationIdOrMemberEpoch: 3 } : { memberId: "" }
  const topics = [{ name, topicId: txnProducer.topic.id, partitions: offsets }]
  const request = { ...txnProducer.producer(), groupId: txnProducer.groupId, ...member, topics }
  await txnProducer.ask(TxnOffsetCommitApi, request, txnProducer.versions(TxnOffsetCommitApi, SECOND.offsets))
}

const describe: TransactionStep = async (txnProducer) => {
  const { random } = txnProducer
  const { name } = txnProducer.topic
  // In a cluster, an unknown id has a different coordinator on each side.
  const unknownIds = txnProducer.nodes === ONE && random.chance(0.1) ? ["nobody", ""] : []
  const transactionalIds = [txnProducer.transactionalId, ...unknownIds]
  await txnProducer.ask(DescribeTransactionsApi, { transactionalIds })
  await txnProducer.ask(DescribeProducersApi, {
    topics: [{ name, partitionIndexes: random.chance(0.1) ? [0, 9] : [0, 1] }]
  })
  await txnProducer.ask(ListTransactionsApi, {
    stateFilters: random.pick([[], ["Ongoing"], ["CompleteCommit", "Nonsense"], ["Empty", "CompleteAbort"]]),
    // Always filters by producer, because other transactions end at their own times.
    producerIdFilters: [txnProducer.producerId, ...(random.chance(0.3) ? [900_001] : [])],
    durationFilter: random.pick([-1, 0, 3_600_000]),
    transactionalIdPattern: random.pick([null, "", `${txnProducer.transactionalId}.*`, "nobody"])
  })
}

const read: TransactionStep = async (txnProducer) => {
  const { random } = txnProducer
  const { name, id } = txnProducer.topic
  const isolationLevel = random.below(2)
  const partitions = [0, 1].map((partition) => ({
    partition,
    fetchOffset: random.pick([0, 0, 1, 2]),
    partitionMaxBytes: 100_000
  }))
  const topics = [{ topic: name, topicId: id, partitions }]
  await txnProducer.ask(
    FetchApi,
    { maxWaitMs: 0, maxBytes: 1_000_000, sessionEpoch: -1, isolationLevel, topics },
    { from: 4 }
  )
  const asked = [0, 1].map((partitionIndex) => ({ partitionIndex, timestamp: random.pick([-1, -1, -2]) }))
  const request = { replicaId: -1, isolationLevel, topics: [{ name, partitions: asked }] }
  await txnProducer.ask(ListOffsetsApi, request, { from: 2 })
  const group = { groupId: txnProducer.groupId, topics: [{ name, topicId: id, partitionIndexes: [0, 1] }] }
  await txnProducer.ask(OffsetFetchApi, { ...group, requireStable: random.chance(0.5), groups: [group] }, { from: 7 })
}

const end: TransactionStep = async (txnProducer) => {
  const { random } = txnProducer
  const request = { ...txnProducer.producer(), committed: random.chance(0.6) }
  const response = await txnProducer.ask(EndTxnApi, request, txnProducer.versions(EndTxnApi, SECOND.end))
  if (response?.errorCode !== 0) return
  await txnProducer.ended()
  // Retries EndTxn as if the response was lost, sometimes with the opposite outcome by mistake.
  if (random.chance(0.2)) {
    const again = { ...request, committed: random.chance(0.7) === request.committed }
    await txnProducer.ask(EndTxnApi, again, txnProducer.versions(EndTxnApi, SECOND.end))
    await txnProducer.ended()
  }
  if (txnProducer.generation === 2) txnProducer.adoptEpoch(response)
}

/** Writes a marker, as an operator does to abort a hanging transaction. The transaction may not be hanging. */
const mark: TransactionStep = async (txnProducer) => {
  const { random } = txnProducer
  const { producerId, producerEpoch } = txnProducer
  const topics = [{ name: txnProducer.topic.name, partitionIndexes: random.pick([[0], [1], [0, 1], [0, 9]]) }]
  const marker = { producerId, producerEpoch, transactionResult: random.chance(0.3), coordinatorEpoch: 0, topics }
  await txnProducer.ask(WriteTxnMarkersApi, { markers: [{ ...marker, transactionVersion: random.below(3) }] })
}

/** Aborts any open transaction with a valid request. */
const abort: TransactionStep = async (txnProducer) => {
  const { transactionalId, producerId, producerEpoch } = txnProducer
  const request = { transactionalId, producerId, producerEpoch, committed: false }
  const response = await txnProducer.ask(EndTxnApi, request, txnProducer.versions(EndTxnApi, SECOND.end))
  if (response?.errorCode !== 0) return
  await txnProducer.ended()
  if (txnProducer.generation === 2) txnProducer.adoptEpoch(response)
}

/** Adds the partitions to the transaction, as a v1 client does before it writes. Transactions v2 has no such step. */
const addToTransaction: TransactionStep = async (txnProducer) => {
  if (txnProducer.generation === 2) return
  const { transactionalId, producerId, producerEpoch } = txnProducer
  await txnProducer.ask(
    AddPartitionsToTxnApi,
    {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: txnProducer.topic.name, partitions: [0, 1] }]
    },
    { to: 3 }
  )
}

const STEPS: ReadonlyArray<readonly [number, TransactionStep]> = [
  [6, produce],
  [1, addPartitions],
  [2, addOffsets],
  [3, commitOffsets],
  [2, describe],
  [2, read],
  [1, mark],
  [3, end]
]

const step = (random: Prng): TransactionStep => {
  let at = random.below(STEPS.reduce((sum, [weight]) => sum + weight, 0))
  for (const [weight, one] of STEPS) {
    at -= weight
    if (at < 0) return one
  }
  throw new Error("the weight of a step is not an integer")
}

/** Runs several transactions of one producer, which may restart in the middle of one. */
export const runTransactions = async (txnProducer: TransactionalProducer): Promise<void> => {
  const { random } = txnProducer
  await initialise(txnProducer, false)
  for (let left = random.between(6, 25); left > 0 && txnProducer.isAlike; left--) {
    if (random.chance(0.4)) await addToTransaction(txnProducer)
    await step(random)(txnProducer)
    if (random.chance(0.08)) await initialise(txnProducer, random.chance(0.3))
  }
  await initialise(txnProducer, false)
  await describe(txnProducer)
  await read(txnProducer)
}

const lifecycle = async (model: ClusterModel): Promise<void> => {
  const topic = await model.createTopic(PARTITIONS, {})
  const transactionalId = model.freshName("teller")
  await runTransactions(
    new TransactionalProducer(model.run, topic, { transactionalId, groupId: `${transactionalId}-group` })
  )
  await model.deleteTopic(topic)
}

/** Sends requests for a producer that has no id yet, and with invalid timeouts. */
const invalidInit = async (model: ClusterModel): Promise<void> => {
  const { random, run } = model
  await run.ask(InitProducerIdApi, {
    transactionalId: random.pick(["", model.freshName("teller")]),
    transactionTimeoutMs: random.pick([0, -1, 2_147_483_647, 60_000]),
    ...(random.chance(0.5) ? { producerId: random.pick([5, -1]), producerEpoch: random.pick([-1, 3]) } : {})
  })
}

const APIS: ReadonlyArray<Api> = [
  InitProducerIdApi,
  AddPartitionsToTxnApi,
  AddOffsetsToTxnApi,
  EndTxnApi,
  WriteTxnMarkersApi,
  TxnOffsetCommitApi,
  DescribeTransactionsApi,
  ListTransactionsApi
]

export const transactionSteps: ReadonlyArray<Step> = [
  defineStep("transactional producer lifecycle", APIS, 4, lifecycle),
  defineStep(
    "invalid initialization of transactional producers",
    [InitProducerIdApi, DescribeTransactionsApi],
    1,
    invalidInit
  )
]
