/**
 * Compares transactions in two clusters of three nodes. The transaction coordinator, the group coordinator and the
 * partition leader can be different nodes, and a request to the wrong node must be rejected.
 *
 * Each cluster chooses its own coordinator for an id, so the test looks it up on each side.
 */
import type { Api } from "@chronik-effect/core/protocol/codec/Api.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { AddPartitionsToTxnApi } from "@chronik-effect/core/protocol/messages/24_AddPartitionsToTxn.ts"
import { AddOffsetsToTxnApi } from "@chronik-effect/core/protocol/messages/25_AddOffsetsToTxn.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { WriteTxnMarkersApi } from "@chronik-effect/core/protocol/messages/27_WriteTxnMarkers.ts"
import { TxnOffsetCommitApi } from "@chronik-effect/core/protocol/messages/28_TxnOffsetCommit.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import type { NamedTopic } from "./ClusterModel.ts"
import type { Run } from "./Run.ts"
import { type Names, runTransactions, TransactionalProducer } from "./steps/Transactions.ts"
import type { Side } from "./Wire.ts"

const PRODUCERS = 10
const GROUP = 0
const TRANSACTION = 1

type Ask = (api: Api, value: object, options: { readonly nodes: ReadonlyArray<string> }) => Promise<void>

/** Returns the coordinator of each key: first Kafka's, then chronik-effect's. */
const coordinators = async (
  run: Run,
  keys: ReadonlyArray<string>,
  keyType: number
): Promise<ReadonlyArray<readonly [number, number]>> => {
  const found = new Map<Side, ReadonlyMap<string, number>>()
  const learnt = await run.waitUntil(
    `there are coordinators for ${keys[0]}`,
    FindCoordinatorApi,
    { keyType, coordinatorKeys: keys },
    ({ coordinators: told }, side) => {
      found.set(side, new Map(told.map(({ key, nodeId }) => [key, nodeId])))
      return told.every(({ errorCode }) => errorCode === 0)
    },
    4
  )
  if (!learnt) {
    const known = [...found].map(([{ name }, nodes]) => `${name}: ${[...nodes.values()].join()}`)
    throw new Error(`A cluster lacks a coordinator for ${keys.join()}. The nodes are ${known.join(" and ")}.`)
  }
  return keys.map((key) => [found.get(run.kafka)!.get(key)!, found.get(run.ours)!.get(key)!])
}

const placeOf = ([kafka, ours]: readonly [number, number]): string => `${kafka}/${ours}`
const others = (nodes: readonly [number, number]): ReadonlyArray<string> =>
  [0, 1].map((shift) => nodes.map((node) => ((node + shift) % 3) + 1).join("/"))

export const runTransactionScenario = async (
  run: Run,
  tag: string,
  create: (what: string) => Promise<NamedTopic>,
  ask: Ask
): Promise<void> => {
  const ids = Array.from({ length: PRODUCERS }, (_, i) => `${tag}teller-${i}`)
  const groups = ids.map((id) => `${id}-group`)
  const [atId, atGroup] = [await coordinators(run, ids, TRANSACTION), await coordinators(run, groups, GROUP)]
  const loaded = ({ errorCode }: { readonly errorCode: number }) => errorCode === 0
  for (const node of [1, 2, 3]) {
    // Uses up Kafka's first producer id, 0, which responses also use to mean "none".
    const anew = { transactionalId: null, transactionTimeoutMs: 1_000 }
    await run.waitUntil("producer ids are available", InitProducerIdApi, anew, loaded, 4, `settle@${node}`)
  }
  for (const [i, transactionalId] of ids.entries()) {
    const warm = { transactionalId, transactionTimeoutMs: 60_000 }
    await run.waitUntil(
      "the transaction coordinator is loaded",
      InitProducerIdApi,
      warm,
      loaded,
      4,
      `settle@${placeOf(atId[i]!)}`
    )
  }
  const first = await create("told")
  await onWrongNodes({ transactionalId: ids[0]!, groupId: groups[0]! }, first, atId[0]!, atGroup[0]!, ask)
  for (const [i, transactionalId] of ids.entries()) {
    const nodes = { transactions: placeOf(atId[i]!), group: placeOf(atGroup[i]!), leader: "1" }
    // Each producer gets its own topic, so that a transaction left open does not affect the next producer.
    const topic = i === 0 ? first : await create(`told-${i}`)
    await runTransactions(new TransactionalProducer(run, topic, { transactionalId, groupId: groups[i]! }, nodes))
  }
}

/** Sends requests for a transactional id, a group and a partition to nodes that are not responsible for them. */
const onWrongNodes = async (
  { transactionalId, groupId }: Names,
  { name, id }: NamedTopic,
  atId: readonly [number, number],
  atGroup: readonly [number, number],
  ask: Ask
): Promise<void> => {
  const producer = { transactionalId, producerId: 900_001, producerEpoch: 0 }
  const topics = [{ name, topicId: id, partitions: [0] }]
  const elsewhere = { nodes: others(atId) }
  await ask(InitProducerIdApi, { transactionalId, transactionTimeoutMs: 60_000 }, elsewhere)
  await ask(
    AddPartitionsToTxnApi,
    {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: 900_001,
      v3AndBelowTopics: topics,
      transactions: [{ ...producer, verifyOnly: true, topics }]
    },
    elsewhere
  )
  await ask(AddOffsetsToTxnApi, { ...producer, groupId }, elsewhere)
  await ask(EndTxnApi, { ...producer, committed: true }, elsewhere)
  await ask(DescribeTransactionsApi, { transactionalIds: [transactionalId] }, elsewhere)
  const offsets = [{ partitionIndex: 0, committedOffset: 1, committedMetadata: "" }]
  const commit = { ...producer, groupId, memberId: "", topics: [{ name, topicId: id, partitions: offsets }] }
  await ask(TxnOffsetCommitApi, commit, { nodes: others(atGroup) })
  const marker = { producerId: 900_001, producerEpoch: 0, transactionResult: false, coordinatorEpoch: 0 }
  const markers = [{ ...marker, topics: [{ name, partitionIndexes: [0] }] }]
  await ask(WriteTxnMarkersApi, { markers }, { nodes: ["2", "3"] })
}
