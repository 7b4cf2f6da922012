/**
 * Steps for ShareFetch and ShareAcknowledge.
 *
 * Kafka loads a partition's state, and releases the records of a closed session, in the background. The next fetch
 * therefore waits for its records. A fetch never carries a RELEASE, because Kafka may or may not return that record in
 * the same response.
 */
import { DeleteRecordsApi } from "@chronik-effect/core/protocol/messages/21_DeleteRecords.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { AddPartitionsToTxnApi } from "@chronik-effect/core/protocol/messages/24_AddPartitionsToTxn.ts"
import { EndTxnApi } from "@chronik-effect/core/protocol/messages/26_EndTxn.ts"
import { DescribeTransactionsApi } from "@chronik-effect/core/protocol/messages/65_DescribeTransactions.ts"
import { ShareFetchApi } from "@chronik-effect/core/protocol/messages/78_ShareFetch.ts"
import { ShareAcknowledgeApi } from "@chronik-effect/core/protocol/messages/79_ShareAcknowledge.ts"
import { DescribeShareGroupOffsetsApi } from "@chronik-effect/core/protocol/messages/90_DescribeShareGroupOffsets.ts"
import { OTHER_ID } from "../ClusterModel.ts"
import { defineStep, type Step } from "../Step.ts"
import {
  ACCEPT,
  type Acknowledgement,
  GAP,
  REJECT,
  RELEASE,
  RENEW,
  range,
  type ShareScenario,
  type ShareSession,
  WAIT,
  withShareGroup
} from "./ShareScenario.ts"

const RENEWAL = { isRenewAck: true, minBytes: 0, maxBytes: 0, maxRecords: 0, batchSize: 0 }

/** Returns a session that holds the partition's first batch. */
const holding = async (scenario: ShareScenario, count: number): Promise<ShareSession> => {
  await scenario.produce(count)
  await scenario.reset(0)
  const session = scenario.session()
  await session.fetch(WAIT)
  return session
}

/** Acknowledges some consecutive records of a session, with one type for all or one for each. */
const someOf = ({ held, scenario }: ShareSession, types: ReadonlyArray<number>): ReadonlyArray<Acknowledgement> => {
  const { random } = scenario.model
  if (held.size === 0) return []
  const first = random.pick([Math.min(...held), random.pick([...held])])
  const [most, each] = [random.pick([1, 3, 100]), [] as Array<number>]
  while (each.length < most && held.delete(first + each.length)) each.push(random.pick(types))
  return [range(first, first + each.length - 1, ...(random.chance(0.5) ? each : each.slice(0, 1)))]
}

/** Two members fetch with random limits, and acknowledge with these types. */
const work =
  (types: ReadonlyArray<number>) =>
  async (scenario: ShareScenario): Promise<void> => {
    const { random } = scenario.model
    await scenario.configure({ "share.delivery.count.limit": "10" })
    const sessions = [await holding(scenario, 4), scenario.session()]
    const shareAcquireMode = random.below(2)
    for (let turn = 0; turn < 8; turn++) {
      const session = random.pick(sessions)
      for (let batches = random.below(4); batches > 0; batches--) await scenario.produce(random.pick([1, 2, 5]))
      const limits = { shareAcquireMode, maxRecords: random.pick([1, 3, 7, 500]), batchSize: random.pick([1, 4, 500]) }
      await session.fetch(limits, random.chance(0.3) ? someOf(session, [ACCEPT, REJECT]) : [])
      if (session.held.size > 0) await session.acknowledge(someOf(session, types))
      if (random.chance(0.3)) await scenario.describeOffsets()
    }
  }

const exhaust = async (scenario: ShareScenario): Promise<void> => {
  const { random } = scenario.model
  await scenario.configure({ "share.delivery.count.limit": random.pick(["2", "3", "5"]) })
  const session = await holding(scenario, random.pick([1, 2, 8]))
  while (session.held.size > 0) {
    const offsets = [...session.held]
    session.held.clear()
    await session.acknowledge(offsets.map((offset) => range(offset, offset, RELEASE)))
    await session.fetch()
  }
  await scenario.describeOffsets()
}

/** Offsets 0, 1 and 4 are finished, the member holds 2, 3 and 5, and another member holds 6 and 7. */
const BAD_ACKNOWLEDGEMENTS: ReadonlyArray<ReadonlyArray<Acknowledgement>> = [
  [],
  [range(0, 1, ACCEPT)],
  [range(0, 2, ACCEPT)],
  [range(-1, -1, ACCEPT)],
  [range(3, 2, ACCEPT)],
  [range(2, 3)],
  [range(2, 3, ACCEPT, ACCEPT, ACCEPT)],
  [range(2, 2, 5)],
  [range(2, 2, -1)],
  [range(2, 2, RENEW)],
  [range(3, 3, ACCEPT), range(2, 2, ACCEPT)],
  [range(2, 3, ACCEPT), range(3, 3, ACCEPT)],
  [range(4, 4, ACCEPT)],
  [range(2, 5, REJECT)],
  [range(6, 7, ACCEPT)],
  [range(2, 2, ACCEPT), range(6, 6, ACCEPT)],
  [range(8, 8, ACCEPT)],
  [range(5, 2 ** 40, ACCEPT)]
]

const badAcknowledgements = async (scenario: ShareScenario): Promise<void> => {
  const { random } = scenario.model
  await scenario.produce(2)
  const session = await holding(scenario, 4)
  await scenario.produce(2)
  await scenario.session().fetch()
  await session.acknowledge([range(0, 1, ACCEPT), range(4, 4, ACCEPT)])
  for (let turn = 0; turn < 6; turn++) {
    const batches = random.pick(BAD_ACKNOWLEDGEMENTS)
    await (random.chance(0.5) ? session.acknowledge(batches) : session.fetch({}, batches))
  }
  // Shows that the rejected requests changed nothing.
  await session.acknowledge([range(2, 3, ACCEPT), range(5, 5, ACCEPT)])
  await scenario.describeOffsets()
}

const badSessions = async (scenario: ShareScenario): Promise<void> => {
  const { random } = scenario.model
  const session = await holding(scenario, 2)
  const topicId = scenario.topic.id
  const acknowledgementBatches = [range(0, 0, ACCEPT)]
  for (let turn = 0; turn < 6; turn++) {
    const fault = random.pick<Parameters<ShareSession["acknowledge"]>[1]>([
      { shareSessionEpoch: random.pick([0, -2, session.epoch + 1, session.epoch - 1]) },
      { shareSessionEpoch: 0, topics: [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }] },
      { memberId: "unknown", shareSessionEpoch: random.pick([1, -1]) },
      { memberId: random.pick([null, "", "m".repeat(37)]) },
      { groupId: random.pick([null, "", "unknown-group"]) },
      { topics: [] },
      { topics: [{ topicId: OTHER_ID, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }] },
      { topics: [{ topicId, partitions: [{ partitionIndex: 7, acknowledgementBatches }] }] }
    ])
    await (random.chance(0.5) ? session.acknowledge([], fault) : session.fetch(fault))
  }
  await session.acknowledge([range(0, 1, ACCEPT)])
}

const forgetPartition = async (scenario: ShareScenario): Promise<void> => {
  const session = await holding(scenario, 2)
  await scenario.produce(1)
  await session.fetch({ topics: [] })
  await scenario.produce(1)
  const forgottenTopicsData = [{ topicId: scenario.topic.id, partitions: [0] }]
  await session.fetch({ forgottenTopicsData }, [range(0, 0, ACCEPT)])
  await session.fetch({ topics: [] })
  await session.acknowledge([range(1, 2, ACCEPT)])
  await session.fetch({ maxBytes: 0 })
  await session.fetch({ maxBytes: 1 })
}

const close = async (scenario: ShareScenario): Promise<void> => {
  const session = await holding(scenario, 3)
  await scenario.model.random.pick([
    () => session.fetch({ shareSessionEpoch: -1 }, [range(1, 1, ACCEPT)]),
    () => session.acknowledge([range(1, 1, ACCEPT)], { shareSessionEpoch: -1 }),
    () => session.disconnect()
  ])()
  await scenario.session().fetch(WAIT)
  await session.fetch({ shareSessionEpoch: 1 })
}

const renew = async (scenario: ShareScenario): Promise<void> => {
  const { random } = scenario.model
  await scenario.configure({
    "share.renew.acknowledge.enable": String(random.chance(0.7)),
    "share.record.lock.duration.ms": "45000"
  })
  const [session, other] = [await holding(scenario, 3), scenario.session()]
  await other.fetch()
  await scenario.produce(1)
  await session.acknowledge([range(0, 2, RENEW)], { isRenewAck: true })
  await session.fetch(RENEWAL, [range(0, 2, RENEW, ACCEPT, RENEW)])
  await other.acknowledge([range(0, 0, RENEW)], { isRenewAck: true })
  const limit = random.pick(["maxBytes", "minBytes", "maxRecords", "maxWaitMs"])
  await session.fetch({ ...RENEWAL, [limit]: 1 }, [range(0, 0, RENEW)])
  await session.acknowledge([range(0, 0, ACCEPT)])
}

const deleteHeldRecords = async (scenario: ShareScenario): Promise<void> => {
  const session = await holding(scenario, 3)
  for (const count of [2, 2]) await scenario.produce(count)
  const partitions = [{ partitionIndex: 0, offset: scenario.model.random.pick([3, 5]) }]
  await scenario.ask(DeleteRecordsApi, { topics: [{ name: scenario.topic.name, partitions }], timeoutMs: 10_000 })
  await session.acknowledge([range(0, 2, ACCEPT)])
}

const transaction = async (scenario: ShareScenario): Promise<void> => {
  const { random, run } = scenario.model
  const transactionalId = scenario.groupId
  await scenario.configure({
    "share.isolation.level": random.pick(["read_committed", "read_committed", "read_uncommitted"])
  })
  const session = await holding(scenario, 1)
  const producer = await scenario.ask(InitProducerIdApi, { transactionalId, transactionTimeoutMs: 60_000 })
  if (producer === undefined) return
  const { producerId, producerEpoch } = producer
  const topics = [{ name: scenario.topic.name, partitions: [0] }]
  await run.ask(
    AddPartitionsToTxnApi,
    { transactions: [{ transactionalId, producerId, producerEpoch, topics }] },
    { from: 4 }
  )
  await scenario.produce(2, { producerId, producerEpoch, baseSequence: 0, transactional: true })
  await scenario.produce(1)
  await session.fetch()
  await run.ask(EndTxnApi, { transactionalId, producerId, producerEpoch, committed: random.chance(0.5) }, { to: 4 })
  await run.waitUntil(
    "the transaction has ended",
    DescribeTransactionsApi,
    { transactionalIds: [transactionalId] },
    ({ transactionStates }) => transactionStates[0]!.transactionState.startsWith("Complete")
  )
  await scenario.produce(1)
  await session.fetch()
}

const SCENARIOS: Readonly<Record<string, (scenario: ShareScenario) => Promise<void>>> = {
  delivery: work([ACCEPT, ACCEPT, REJECT, GAP]),
  redelivery: work([ACCEPT, RELEASE, RELEASE, REJECT]),
  limit: exhaust,
  acknowledgements: badAcknowledgements,
  sessions: badSessions,
  forget: forgetPartition,
  close,
  renew,
  retention: deleteHeldRecords,
  transaction
}

export const shareDeliverySteps: ReadonlyArray<Step> = Object.entries(SCENARIOS).map(([kind, body]) =>
  defineStep(
    `share ${kind}`,
    [ShareFetchApi, ShareAcknowledgeApi, DescribeShareGroupOffsetsApi],
    1,
    withShareGroup(kind, body)
  )
)
