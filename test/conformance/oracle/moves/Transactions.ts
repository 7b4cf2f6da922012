/**
 * Steps for transactions: v1 and v2 (KIP-890) producers, with old and new request versions, which usually follow the
 * protocol and sometimes break it.
 *
 * A transaction completes after the EndTxn response, when its markers are written. So the script waits until both
 * coordinators report it as complete before it sends anything that depends on it.
 */
import type { Prng } from "@chronik-effect/core/base/Prng.ts"
import type { Api } from "@chronik-effect/core/protocol/Api.ts"
import type { Partially } from "@chronik-effect/core/protocol/Message.ts"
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
import { type Move, move } from "../Move.ts"
import type { AskOptions, Run } from "../Run.ts"
import type { NamedTopic, World } from "../World.ts"

const PARTITIONS = 2
const TIMEOUT = { timeoutMs: 10_000 }
const CONCURRENT_TRANSACTIONS = 51
const ENDED = ["Empty", "CompleteCommit", "CompleteAbort"]
/**
 * The first versions for transactions v2 (KIP-890), in which partitions and groups are added implicitly and EndTxn
 * bumps the epoch.
 */
const SECOND = { produce: 12, offsets: 5, end: 5 }

type Generation = 1 | 2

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
export class Teller {
  readonly run: Run
  readonly random: Prng
  readonly topic: NamedTopic
  readonly transactionalId: string
  readonly groupId: string
  readonly generation: Generation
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
    const { answer, same } = await this.run.ask(api, value, { on: `main@${this.#nodeFor(api)}`, ...options })
    this.isAlike = same
    return answer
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

  goOn({ producerId, producerEpoch }: { readonly producerId: number; readonly producerEpoch: number }): void {
    if (producerId === this.producerId && producerEpoch === this.producerEpoch) return
    this.producerId = producerId
    this.producerEpoch = producerEpoch
    this.sequences.fill(0)
  }

  /** Waits until the coordinator has completed the transaction. */
  async ended(): Promise<void> {
    if (!this.isAlike) return
    await this.run.settle(
      `the transaction of ${this.transactionalId} has ended`,
      DescribeTransactionsApi,
      { transactionalIds: [this.transactionalId] },
      ({ transactionStates: [state] }) => state!.errorCode !== 0 || ENDED.includes(state!.transactionState),
      0,
      `settle@${this.nodes.transactions}`
    )
  }
}

const initialise = async (teller: Teller, resumes: boolean): Promise<void> => {
  if (resumes && !teller.run.raisesEpochs) await abort(teller)
  const { transactionalId, producerId, producerEpoch } = teller
  const known = resumes ? { producerId, producerEpoch } : {}
  const request = { transactionalId, transactionTimeoutMs: 60_000, ...known }
  const from = resumes ? 3 : 0
  let answer = await teller.ask(InitProducerIdApi, request, { from })
  // The coordinator aborts an open transaction first, and the client retries.
  if (answer?.errorCode === CONCURRENT_TRANSACTIONS) {
    await teller.ended()
    answer = await teller.ask(InitProducerIdApi, request, { from })
  }
  if (answer?.errorCode === 0) teller.goOn(answer)
}

type Step = (teller: Teller) => Promise<void>

const places = (teller: Teller) => {
  const { random } = teller
  const name = random.chance(0.05) ? "unknown" : teller.topic.name
  const partitions = random.chance(0.05) ? [0, 7] : random.pick([[0], [1], [0, 1]])
  return { name, partitions }
}

const addPartitions: Step = async (teller) => {
  const { transactionalId, producerId, producerEpoch } = teller.producer()
  const topics = [places(teller)]
  const verifyOnly = teller.random.chance(0.5)
  await teller.ask(AddPartitionsToTxnApi, {
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: topics,
    transactions: [{ transactionalId, producerId, producerEpoch, verifyOnly, topics }]
  })
}

const produce: Step = async (teller) => {
  const { random, run } = teller
  const { transactionalId, producerId, producerEpoch } = teller.producer()
  const index = random.below(PARTITIONS)
  const records = Array.from({ length: random.pick([1, 1, 3]) }, (_, at) => ({
    key: null,
    value: Buffer.from(`value ${at}`),
    timestamp: run.startedMs - 200_000_000 - at
  }))
  const baseSequence = teller.sequences[index]! + (random.chance(0.03) ? 1 : 0)
  // The first batch is always transactional. Otherwise Kafka would keep waiting for a batch that it has rejected.
  const transactional = baseSequence === 0 || !random.chance(0.03)
  const batch = buildBatch(records, { producerId, producerEpoch, baseSequence, transactional })
  const { name, id } = teller.topic
  const topicData = [{ name, topicId: id, partitionData: [{ index, records: batch }] }]
  const request = { transactionalId, acks: -1, ...TIMEOUT, topicData }
  const answer = await teller.ask(ProduceApi, request, { from: 3, ...teller.versions(ProduceApi, SECOND.produce) })
  if (answer?.responses[0]?.partitionResponses[0]?.errorCode === 0)
    teller.sequences[index] = baseSequence + records.length
}

const addOffsets: Step = async (teller) => {
  await teller.ask(AddOffsetsToTxnApi, { ...teller.producer(), groupId: teller.groupId })
}

const commitOffsets: Step = async (teller) => {
  const { random } = teller
  const { name, partitions } = places(teller)
  const offsets = partitions.map((partitionIndex) => ({
    partitionIndex,
    committedOffset: random.below(100),
    committedMetadata: "m"
  }))
  const member = random.chance(0.05) ? { memberId: "nobody", generationIdOrMemberEpoch: 3 } : { memberId: "" }
  const topics = [{ name, topicId: teller.topic.id, partitions: offsets }]
  const request = { ...teller.producer(), groupId: teller.groupId, ...member, topics }
  await teller.ask(TxnOffsetCommitApi, request, teller.versions(TxnOffsetCommitApi, SECOND.offsets))
}

const look: Step = async (teller) => {
  const { random } = teller
  const { name } = teller.topic
  // In a cluster, an unknown id has a different coordinator on each side.
  const strangers = teller.nodes === ONE && random.chance(0.1) ? ["nobody", ""] : []
  const transactionalIds = [teller.transactionalId, ...strangers]
  await teller.ask(DescribeTransactionsApi, { transactionalIds })
  await teller.ask(DescribeProducersApi, { topics: [{ name, partitionIndexes: random.chance(0.1) ? [0, 9] : [0, 1] }] })
  await teller.ask(ListTransactionsApi, {
    stateFilters: random.pick([[], ["Ongoing"], ["CompleteCommit", "Nonsense"], ["Empty", "CompleteAbort"]]),
    // Always filters by producer, because other transactions end at their own times.
    producerIdFilters: [teller.producerId, ...(random.chance(0.3) ? [900_001] : [])],
    durationFilter: random.pick([-1, 0, 3_600_000]),
    transactionalIdPattern: random.pick([null, "", `${teller.transactionalId}.*`, "nobody"])
  })
}

const read: Step = async (teller) => {
  const { random } = teller
  const { name, id } = teller.topic
  const isolationLevel = random.below(2)
  const partitions = [0, 1].map((partition) => ({
    partition,
    fetchOffset: random.pick([0, 0, 1, 2]),
    partitionMaxBytes: 100_000
  }))
  const topics = [{ topic: name, topicId: id, partitions }]
  await teller.ask(
    FetchApi,
    { maxWaitMs: 0, maxBytes: 1_000_000, sessionEpoch: -1, isolationLevel, topics },
    { from: 4 }
  )
  const asked = [0, 1].map((partitionIndex) => ({ partitionIndex, timestamp: random.pick([-1, -1, -2]) }))
  const request = { replicaId: -1, isolationLevel, topics: [{ name, partitions: asked }] }
  await teller.ask(ListOffsetsApi, request, { from: 2 })
  const group = { groupId: teller.groupId, topics: [{ name, topicId: id, partitionIndexes: [0, 1] }] }
  await teller.ask(OffsetFetchApi, { ...group, requireStable: random.chance(0.5), groups: [group] }, { from: 7 })
}

const end: Step = async (teller) => {
  const { random } = teller
  const request = { ...teller.producer(), committed: random.chance(0.6) }
  const answer = await teller.ask(EndTxnApi, request, teller.versions(EndTxnApi, SECOND.end))
  if (answer?.errorCode !== 0) return
  await teller.ended()
  // Retries EndTxn as if the response was lost, sometimes with the opposite outcome by mistake.
  if (random.chance(0.2)) {
    const again = { ...request, committed: random.chance(0.7) === request.committed }
    await teller.ask(EndTxnApi, again, teller.versions(EndTxnApi, SECOND.end))
    await teller.ended()
  }
  if (teller.generation === 2) teller.goOn(answer)
}

/** Writes a marker, as an operator does to abort a hanging transaction. The transaction may not be hanging. */
const mark: Step = async (teller) => {
  const { random } = teller
  const { producerId, producerEpoch } = teller
  const topics = [{ name: teller.topic.name, partitionIndexes: random.pick([[0], [1], [0, 1], [0, 9]]) }]
  const marker = { producerId, producerEpoch, transactionResult: random.chance(0.3), coordinatorEpoch: 0, topics }
  await teller.ask(WriteTxnMarkersApi, { markers: [{ ...marker, transactionVersion: random.below(3) }] })
}

/** Aborts any open transaction with a valid request. */
const abort: Step = async (teller) => {
  const { transactionalId, producerId, producerEpoch } = teller
  const request = { transactionalId, producerId, producerEpoch, committed: false }
  const answer = await teller.ask(EndTxnApi, request, teller.versions(EndTxnApi, SECOND.end))
  if (answer?.errorCode !== 0) return
  await teller.ended()
  if (teller.generation === 2) teller.goOn(answer)
}

/** Adds the partitions to the transaction, as a v1 client does before it writes. Transactions v2 has no such step. */
const enrol: Step = async (teller) => {
  if (teller.generation === 2) return
  const { transactionalId, producerId, producerEpoch } = teller
  await teller.ask(
    AddPartitionsToTxnApi,
    {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: teller.topic.name, partitions: [0, 1] }]
    },
    { to: 3 }
  )
}

const STEPS: ReadonlyArray<readonly [number, Step]> = [
  [6, produce],
  [1, addPartitions],
  [2, addOffsets],
  [3, commitOffsets],
  [2, look],
  [2, read],
  [1, mark],
  [3, end]
]

const step = (random: Prng): Step => {
  let at = random.below(STEPS.reduce((sum, [weight]) => sum + weight, 0))
  for (const [weight, one] of STEPS) {
    at -= weight
    if (at < 0) return one
  }
  throw new Error("the weight of a step is not an integer")
}

/** Runs several transactions of one producer, which may restart in the middle of one. */
export const live = async (teller: Teller): Promise<void> => {
  const { random } = teller
  await initialise(teller, false)
  for (let left = random.between(6, 25); left > 0 && teller.isAlike; left--) {
    if (random.chance(0.4)) await enrol(teller)
    await step(random)(teller)
    if (random.chance(0.08)) await initialise(teller, random.chance(0.3))
  }
  await initialise(teller, false)
  await look(teller)
  await read(teller)
}

const life = async (world: World): Promise<void> => {
  const topic = await world.createTopic(PARTITIONS, {})
  const transactionalId = world.freshName("teller")
  await live(new Teller(world.run, topic, { transactionalId, groupId: `${transactionalId}-group` }))
  await world.deleteTopic(topic)
}

/** Sends requests for a producer that has no id yet, and with invalid timeouts. */
const wrongBeginnings = async (world: World): Promise<void> => {
  const { random, run } = world
  await run.ask(InitProducerIdApi, {
    transactionalId: random.pick(["", world.freshName("teller")]),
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

export const transactionMoves: ReadonlyArray<Move> = [
  move("transactional producer lifecycle", APIS, 4, life),
  move(
    "invalid initialization of transactional producers",
    [InitProducerIdApi, DescribeTransactionsApi],
    1,
    wrongBeginnings
  )
]
